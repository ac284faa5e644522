package share

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// world is a hub between clients and an API server, on a fake clock.
type world struct {
	*server
	t                *testing.T
	hub              Hub
	clients          []*client
	running          sync.WaitGroup
	watches, readers atomic.Int64
}

func newServer() *server {
	return &server{code: http.StatusOK, latency: time.Millisecond, open: map[*answer]bool{}}
}

// inWorld runs a test, and wants nothing to be left when its clients are gone.
func inWorld(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, server: newServer()}
		w.hub.Count = func(watches, clients int) {
			w.watches.Add(int64(watches))
			w.readers.Add(int64(clients))
		}
		test(w)
		for _, c := range w.clients {
			c.leave()
		}
		w.running.Wait()
		w.want(0, 0, 0)
		if len(w.hub.topics) != 0 || processRings.bytes.Load() != 0 || processRings.rings.Load() != 0 {
			t.Errorf("%d topics and %d bytes are left", len(w.hub.topics), processRings.bytes.Load())
		}
	})
}

// want lets a second pass, and counts the API server's watches, the shared ones among them,
// and their clients.
func (w *world) want(open, shared, clients int) {
	w.t.Helper()
	synctest.Sleep(time.Second)
	w.mu.Lock()
	defer w.mu.Unlock()
	if got, want := [3]int{len(w.open), int(w.watches.Load()), int(w.readers.Load())}, [3]int{open, shared, clients}; got != want {
		w.t.Errorf("watches, shared watches and their clients: %v, want %v", got, want)
	}
}

// wantRequests counts the requests since its last call.
func (w *world) wantRequests(most int) {
	w.t.Helper()
	var n int
	w.change(func() { n, w.requests = len(w.requests), nil })
	if n > most {
		w.t.Errorf("%d requests, want at most %d", n, most)
	}
}

// wantTruth wants each client to have its part of the history, or the beginning of that if
// its watch has ended.
func (w *world) wantTruth() {
	w.t.Helper()
	synctest.Wait()
	all := strings.Join(w.history, "")
	for i, c := range w.clients {
		want := all
		for _, frame := range w.history[:min(max(c.after-origin, 0), len(w.history))] {
			want = want[len(frame):]
		}
		got, err := c.result()
		if !strings.HasPrefix(want, got) || err == nil && got != want || errors.Is(err, stream.ErrMismatch) {
			w.t.Errorf("client %d after version %d has %d bytes that are not the history's %d; its end: %v", i, c.after, len(got), len(want), err)
		}
	}
}

// client does with a seat what package proxy does.
type client struct {
	t     *testing.T
	after int
	parks bool // it waits with OnReady
	leave context.CancelFunc
	stall atomic.Int64 // for how long it does nothing after its next read
	seat  *Seat

	mu  sync.Mutex
	got strings.Builder
	err error
}

func (c *client) result() (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.got.String(), c.err
}

func (c *client) wantEnd(want error) {
	c.t.Helper()
	if _, err := c.result(); !errors.Is(err, want) {
		c.t.Errorf("the end of the watch: %v, want %v", err, want)
	}
}

// watch starts a client at a version; 0: with the initial state.
func (w *world) watch(after int, query string) *client {
	ctx, cancel := context.WithCancel(w.t.Context())
	c := &client{t: w.t, after: after, parks: len(w.clients)%2 == 0, leave: cancel}
	w.clients = append(w.clients, c)
	c.seat = NewSeat(stream.NewWatch("watch=1&resourceVersion="+strconv.Itoa(after)+query, "", time.Now()))
	via := w.server
	w.running.Go(func() {
		err := c.follow(ctx, &w.hub, via)
		c.seat.Leave()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.err = err
	})
	return c
}

// startSharing starts n clients at the present version, and waits until they share a watch.
func (w *world) startSharing(n int) {
	w.t.Helper()
	for range n {
		w.watch(w.version(), "")
	}
	w.want(1, 1, n)
	w.wantRequests(2)
}

var errRefused = errors.New("refused")

func (c *client) follow(ctx context.Context, hub *Hub, via Transport) error {
	for ctx.Err() == nil {
		query, ok := c.seat.watch.Query(time.Now())
		if !ok {
			return io.EOF
		}
		r := &httpclient.Request{Target: "/pods?" + query, Header: http.Header{auditID: {"personal"}, "Authorization": {"Bearer a"}}}
		c.seat.Take(hub, r.Target, r.Header, auth.TLSIdentity{})
		resp, _, err := c.seat.Open(ctx, r, via)
		if err != nil {
			return err
		}
		err = c.read(resp)
		if !errors.Is(err, ErrDetached) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
	}
	return ctx.Err()
}

func (c *client) read(resp *http.Response) error {
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errRefused
	}
	c.seat.watch.Answer(resp.Header.Get("Content-Type"), "")
	more, _ := resp.Body.(readyBody)
	for buf, held := make([]byte, 8<<10), 0; ; {
		ready := more != nil && more.Ready()
		if n, ok := resp.Body.(notifier); ok && c.parks && !ready {
			await(n)
			ready = true
		}
		began := time.Now()
		n, err := resp.Body.Read(buf[held:])
		if ready && time.Since(began) > 0 {
			c.t.Errorf("a body that was ready has waited for %v", time.Since(began))
		}
		n += held
		send, rest, broken := c.seat.watch.Pass(buf[:n], n == len(buf))
		c.mu.Lock()
		c.got.Write(send)
		c.mu.Unlock()
		if err := errors.Join(broken, err); err != nil {
			return err
		}
		held = copy(buf, buf[n-rest:n])
		time.Sleep(time.Duration(c.stall.Swap(0)))
	}
}
