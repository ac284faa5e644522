package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// echoPath begins the paths whose answers differ: the name of the object, repeated.
const echoPath = "/api/v1/namespaces/echo/configmaps/"

// serveEcho answers a PUT with its body, and a GET as the query says.
func serveEcho(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	query := r.URL.Query()
	if times, err := strconv.ParseUint(query.Get("times"), 10, 16); err == nil && r.Method == http.MethodGet {
		body = bytes.Repeat([]byte(strings.TrimPrefix(r.URL.Path, echoPath)), int(times))
	}
	if delay, err := time.ParseDuration(query.Get("delay")); err == nil {
		pause(r.Context(), delay)
	}
	w.Header().Set("Audit-Id", r.Header.Get("Audit-Id"))
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = w.Write(body)
}

// echo is a request whose answer no other request has.
type echo struct {
	method, path string
	body, want   []byte
}

// newEcho returns a request of up to 2 KiB. One in so many is large, or slow, or a PUT.
func newEcho(rarity int) echo {
	name, times := fmt.Sprintf("%016x", rand.Uint64()), 1+rand.N(128)
	if rand.N(rarity) == 0 {
		times *= 100
	}
	e := echo{method: http.MethodGet, path: fmt.Sprintf("%s%s?times=%d", echoPath, name, times), want: bytes.Repeat([]byte(name), times)}
	if rand.N(rarity) == 0 {
		e.path += fmt.Sprintf("&delay=%dms", rand.N(100))
	}
	if rand.N(rarity) == 0 {
		// The policy checks the body, and passes it on in this form. Without a UID, it would need a dry run.
		e.want = fmt.Appendf(nil, `{"data":{"echo":%q},"metadata":{"uid":%q}}`+"\n", e.want, name)
		e.method, e.body = http.MethodPut, e.want
	}
	return e
}

// request sends one request and checks every byte of its answer.
func (s *soak) request(ctx context.Context, c *caller) {
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	e := newEcho(30)
	got, err := c.fetch(limited, e.method, e.path, e.body)
	switch {
	case ctx.Err() != nil:
	case err != nil:
		s.fail(fmt.Errorf("%s %s: %w", e.method, e.path, err))
	case !bytes.Equal(got, e.want):
		s.fail(fmt.Errorf("%s %s: %d bytes %.40q, want %d", e.method, e.path, len(got), got, len(e.want)))
	default:
		s.requests.Add(1)
	}
}

// watch keeps one watch open, and replaces it now and then. A popular one is one of ten.
func (s *soak) watch(ctx context.Context, c *caller, popular bool) {
	every := min(20*time.Second, s.duration/4)
	pause(ctx, rand.N(every/2))
	for ctx.Err() == nil {
		f := feed{id: 10 + int(lastFeed.Add(1)), every: every.Microseconds()}
		if popular {
			f.id = rand.N(10)
		}
		f.phase = f.every * int64(f.id%100) / 100
		life, cancel := context.WithCancel(ctx)
		leave, latest := time.AfterFunc(rand.N(15*every), cancel), time.Now()
		s.watched.Add(1)
		err := f.follow(life, c, func(due time.Time) {
			s.events.Add(1)
			latest = due
		})
		switch {
		case life.Err() == nil:
			s.fail(fmt.Errorf("watch of feed %d: %w", f.id, err))
			pause(ctx, time.Second)
		case time.Since(latest) > every+patience/2:
			s.fail(fmt.Errorf("watch of feed %d: no event since %s", f.id, latest.Format(time.TimeOnly)))
		}
		leave.Stop()
		cancel()
	}
}

// leave begins a request or a watch, and gives it up: after some time, or at some byte of
// the handshake, the request or the answer.
func (s *soak) leave(ctx context.Context, c *caller) {
	e := newEcho(2)
	if rand.N(4) == 0 {
		f := feed{id: rand.N(10), every: 10000}
		e = echo{method: http.MethodGet, path: f.path(f.recent())}
	}
	within := rand.N(100 * time.Microsecond << rand.N(11))
	if rand.N(2) == 0 {
		c, within = c.proxy.caller(), 200*time.Millisecond
		c.transport.DialContext = dialBrittle
		defer c.close()
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if _, err := c.fetch(ctx, e.method, e.path, e.body); err != nil {
		s.left.Add(1)
	}
}

// brittle is a connection that closes when it has carried so many bytes.
type brittle struct {
	net.Conn
	left atomic.Int64
}

func dialBrittle(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if tcp, ok := conn.(*net.TCPConn); ok && rand.N(2) == 0 {
		_ = tcp.SetLinger(0) // a reset
	}
	_ = conn.SetDeadline(time.Now().Add(time.Second)) // in case it outlives its request
	b := &brittle{Conn: conn}
	b.left.Store(rand.N(int64(128) << rand.N(11)))
	return b, nil
}

func (b *brittle) Read(p []byte) (int, error)  { return b.carry(b.Conn.Read, p) }
func (b *brittle) Write(p []byte) (int, error) { return b.carry(b.Conn.Write, p) }

func (b *brittle) carry(move func([]byte) (int, error), p []byte) (int, error) {
	n, err := move(p[:max(0, min(int64(len(p)), b.left.Load()))])
	if b.left.Add(-int64(n)) <= 0 {
		_ = b.Close()
		return n, net.ErrClosed
	}
	return n, err
}
