package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

// pausingServer is an API server in memory that can stop sending. It is its own listener.
type pausingServer struct {
	arrivals    chan net.Conn
	resume      atomic.Pointer[time.Time] // when the pause ends
	unreachable atomic.Bool               // during the pause, dials time out too
	closed      chan struct{}
	close       func()
}

func (s *pausingServer) Addr() net.Addr { return &net.TCPAddr{} }
func (s *pausingServer) Close() error   { s.close(); return nil }

func (s *pausingServer) Accept() (net.Conn, error) {
	select {
	case c := <-s.arrivals:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

// wait returns after the pause, or false if done is closed first.
func (s *pausingServer) wait(done <-chan struct{}) bool {
	left := time.Until(*s.resume.Load())
	if left <= 0 {
		return true // without a timer, which could crash the race detector: go.dev/issue/78156
	}
	select {
	case <-time.After(left):
		return true
	case <-done:
		return false
	}
}

func (s *pausingServer) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	if s.unreachable.Load() && !s.wait(ctx.Done()) {
		return nil, ctx.Err()
	}
	client, near := net.Pipe()
	far, server := net.Pipe()
	go s.carry(far, near, false)
	go s.carry(near, far, true)
	s.arrivals <- server
	return client, nil
}

// carry copies bytes through a buffer, as a kernel does.
func (s *pausingServer) carry(to, from net.Conn, pauses bool) {
	buffer := make(chan []byte, 1000)
	defer close(buffer)
	go func() {
		defer to.Close()
		for piece := range buffer {
			if !pauses || s.wait(s.closed) {
				to.Write(piece)
			}
		}
	}()
	for {
		piece := make([]byte, 4096)
		n, err := from.Read(piece)
		if err != nil {
			return
		}
		buffer <- piece[:n]
	}
}

// ServeHTTP responds at once. For /stream and upgrades, the body follows after a second.
func (*pausingServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Header.Get("Upgrade") != "":
		conn, _, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		time.Sleep(time.Second)
		io.WriteString(conn, "ok")
	case r.URL.Path == "/stream":
		http.NewResponseController(w).Flush()
		time.Sleep(time.Second)
		fallthrough
	default:
		io.WriteString(w, "ok")
	}
}

// outcomesOfAPause runs a cluster of one server, and pauses the server under requests of each
// kind. It returns after how long each kind has failed; the others have succeeded.
func outcomesOfAPause(t *testing.T, length time.Duration, unreachable bool) map[string]time.Duration {
	s := &pausingServer{arrivals: make(chan net.Conn, 100), closed: make(chan struct{})}
	s.close = sync.OnceFunc(func() { close(s.closed) })
	s.resume.Store(new(time.Now()))
	server := &httptest.Server{
		Listener: s, Config: &http.Server{Handler: s, ErrorLog: log.New(io.Discard, "", 0)},
		TLS: &tls.Config{NextProtos: []string{"h2", "http/1.1"}},
	}
	server.StartTLS()
	t.Cleanup(func() {
		server.Config.Close()
		time.Sleep(time.Minute)
		for len(s.arrivals) > 0 { // dialled, but never accepted
			(<-s.arrivals).Close()
		}
	})
	const id = "api.test:443"
	c := build(t, func() (*rest.Config, error) {
		return &rest.Config{Host: "https://" + id, Insecure: true}, nil
	}, func(o *Options) { o.Dial = s.dial })
	c.Start(t.Context())
	c.awaitState(id, "READY")
	to := c.member(id).upstream.Own()

	var mu sync.Mutex
	var all sync.WaitGroup
	failed := map[string]time.Duration{}
	began := time.Now()
	finish := func(kind string, body io.ReadCloser, err error) {
		if err == nil {
			defer body.Close()
			var text []byte
			if text, err = io.ReadAll(body); err == nil && string(text) != "ok" {
				err = errors.New("cut short")
			}
		}
		mu.Lock()
		if err != nil {
			failed[kind] = time.Since(began)
		}
		mu.Unlock()
	}
	send := func(kind string, do func(context.Context, *httpclient.Request) (*http.Response, error), r httpclient.Request) {
		r.Host = id
		all.Go(func() {
			resp, err := do(t.Context(), &r)
			if err != nil {
				resp = new(http.Response)
			}
			finish(kind, resp.Body, err)
		})
		synctest.Wait()
	}
	send("watch", to.Watch, httpclient.Request{Method: "GET", Target: "/stream"})
	send("log", to.Do, httpclient.Request{Method: "GET", Target: "/stream", HeaderTimeout: -1})
	_, tunnel, err := to.Upgrade(t.Context(), &httpclient.Request{
		Method: "GET", Target: "/", Host: id, Header: http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}},
	})
	all.Go(func() { finish("exec", tunnel, err) })
	send("read before the pause", to.Do, httpclient.Request{Method: "GET", Target: "/"})

	s.resume.Store(new(began.Add(length)))
	s.unreachable.Store(unreachable)
	send("write on an open connection", to.Do, httpclient.Request{Method: "POST", Target: "/"})
	if !unreachable {
		send("write on a new connection", to.Do, httpclient.Request{Method: "POST", Target: "/", Fresh: true})
	}
	all.Wait()

	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.Contains(c.called, "cut "+id) {
		t.Error("the only server's requests were cut")
	}
	want := map[bool]string{false: "DEGRADED", true: "DOWN"}[unreachable]
	if c.logs.FilterMessageSnippet("API server is "+want).Len() == 0 {
		t.Errorf("the server was never %s", want)
	}
	return failed
}

func TestAPauseOfTheOnlyServerEndsNothing(t *testing.T) {
	for _, unreachable := range []bool{false, true} {
		for _, length := range []time.Duration{13 * time.Second, 44 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				if failed := outcomesOfAPause(t, length, unreachable); len(failed) > 0 {
					t.Errorf("a pause of %v, unreachable: %t, has ended %v", length, unreachable, failed)
				}
			})
		}
	}
}

func TestAVanishedServerFailsAllButTunnelsWithin45Seconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failed := outcomesOfAPause(t, 10*time.Minute, false)
		for _, kind := range []string{"watch", "log", "write on an open connection", "write on a new connection"} {
			// The 45 s may count from a probe response that arrives just after the request began.
			if after, ok := failed[kind]; !ok || after > 45*time.Second+100*time.Millisecond {
				t.Errorf("%s: failed %t, after %v", kind, ok, after)
			}
		}
		if after, ok := failed["exec"]; ok {
			t.Errorf("the exec was ended after %v", after)
		}
	})
}
