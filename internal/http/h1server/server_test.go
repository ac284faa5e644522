package h1server_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1server"
)

// front is a Server with a listener.
type front struct {
	*h1server.Server
	t       *testing.T
	connect func() net.Conn
}

// The kinds of connections.
const (
	plain    = "TCP"
	secure   = "TLS"
	unpolled = "without the poller"
)

// eachKind runs a test with each kind of connection.
func eachKind(t *testing.T, test func(t *testing.T, kind string)) {
	for _, kind := range []string{plain, secure, unpolled} {
		t.Run(kind, func(t *testing.T) { test(t, kind) })
	}
}

// accepting is a listener with another Accept.
type accepting struct {
	net.Listener
	accept func() (net.Conn, error)
}

func (l accepting) Accept() (net.Conn, error) { return l.accept() }

// halfCloser is a TCP connection that does not show its socket.
type halfCloser interface {
	net.Conn
	CloseWrite() error
}

var certificates = sync.OnceValues(func() (server, client *tls.Config) {
	of := httptest.NewTLSServer(nil)
	of.Close()
	server, client = of.TLS.Clone(), trust(of.Certificate())
	server.NextProtos, client.ServerName = []string{"other", "http/1.1"}, "example.com"
	return server, client
})

func newFront(t *testing.T, kind string, h http.HandlerFunc, change ...func(*h1server.Server)) *front {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, client := certificates()
	f := &front{Server: &h1server.Server{Handler: h, HeadTimeout: time.Minute, IdleTimeout: time.Hour}, t: t}
	for _, c := range change {
		c(f.Server)
	}
	f.connect = func() net.Conn {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_ = c.SetDeadline(time.Now().Add(time.Minute))
		if kind == secure {
			return tls.Client(c, client)
		}
		return c
	}
	f.serve(func() { l.Close() }, func() (net.Conn, error) {
		c, err := l.Accept()
		switch {
		case err != nil || kind == plain:
			return c, err
		case kind == secure:
			return tls.Server(c, server), nil
		}
		return struct{ halfCloser }{c.(halfCloser)}, nil
	})
	return f
}

// frontInMemory is for a virtual clock. Its heads have 10 s, its idle connections 80 s.
func frontInMemory(t *testing.T, h http.HandlerFunc, wrap ...func(net.Conn) net.Conn) *front {
	f := &front{Server: &h1server.Server{Handler: h, HeadTimeout: 10 * time.Second, IdleTimeout: 80 * time.Second}, t: t}
	conns := make(chan net.Conn)
	f.connect = func() net.Conn {
		client, server := net.Pipe()
		for _, w := range wrap {
			server = w(server)
		}
		conns <- server
		return client
	}
	f.serve(func() { close(conns) }, func() (net.Conn, error) {
		if c, ok := <-conns; ok {
			return c, nil
		}
		return nil, net.ErrClosed
	})
	return f
}

func (f *front) serve(stop func(), accept func() (net.Conn, error)) {
	var serving sync.WaitGroup
	serving.Go(func() { _ = f.Serve(accepting{accept: accept}) })
	f.t.Cleanup(func() {
		stop()
		serving.Wait()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := f.Shutdown(ctx); err != nil {
			f.t.Errorf("a connection outlives its client: %v", err)
		}
	})
}

// caller is a client's connection.
type caller struct {
	net.Conn
	t  *testing.T
	in *bufio.Reader
}

// dial connects, and sends the text if there is one.
func (f *front) dial(text string) *caller {
	conn := f.connect()
	f.t.Cleanup(func() { conn.Close() })
	c := &caller{conn, f.t, bufio.NewReader(conn)}
	if text != "" {
		c.send(text)
	}
	return c
}

// wire returns the text with CRLF for each |.
func wire(text string) string { return strings.ReplaceAll(text, "|", "\r\n") }

const simple = "GET / HTTP/1.1|Host: x||"

func (c *caller) send(text string) {
	c.t.Helper()
	if _, err := io.WriteString(c, wire(text)); err != nil {
		c.t.Fatalf("send: %v", err)
	}
}

// head reads the head of an answer, which must have the code.
func (c *caller) head(code int) *http.Response {
	c.t.Helper()
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil || resp.StatusCode != code {
		c.t.Fatalf("answer %+v, %v; want %d", resp, err, code)
	}
	return resp
}

// expect reads a whole answer.
func (c *caller) expect(code int, body string) *http.Response {
	c.t.Helper()
	resp := c.head(code)
	if got := readAll(c.t, resp); got != body {
		c.t.Fatalf("body %.200q, want %.200q", got, body)
	}
	return resp
}

// rest reads until the server closes the connection in order.
func (c *caller) rest() string {
	c.t.Helper()
	all, err := io.ReadAll(c.in)
	if err != nil {
		c.t.Errorf("after %.200q: %v", all, err)
	}
	return string(all)
}

func TestSlowClientsAreGivenUp(t *testing.T) {
	const hello = "\x16\x03\x01\x02\x00aaaaaaaaaaaaaaaaaaaa" // the beginning of a TLS record
	for name, c := range map[string]struct {
		first, drip string
		secure      bool
		after       time.Duration
	}{
		"a new connection without a request": {after: 10 * time.Second},
		"a first head, a byte a second":      {drip: simple, after: 10 * time.Second},
		"a second head, a byte a second":     {first: simple, drip: simple, after: 10 * time.Second},
		"an idle connection":                 {first: simple, after: 80 * time.Second},
		"an empty line after a request":      {first: simple + "|", after: 80 * time.Second},
		"a body that never comes":            {first: "POST / HTTP/1.1|Host: x|Content-Length: 9||", after: 5 * time.Second},
		"no handshake":                       {secure: true, after: 10 * time.Second},
		"a handshake, a byte a second":       {secure: true, drip: hello, after: 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client := frontInMemory(t, func(http.ResponseWriter, *http.Request) {}, func(conn net.Conn) net.Conn {
					if c.secure {
						return tls.Server(conn, &tls.Config{})
					}
					return conn
				}).dial(c.first)
				if c.first != "" {
					client.expect(200, "")
				}
				var dripping sync.WaitGroup
				defer dripping.Wait()
				dripping.Go(func() {
					for _, b := range []byte(wire(c.drip)) {
						_, _ = client.Write([]byte{b})
						<-time.After(time.Second)
					}
				})
				begun := time.Now()
				if rest := client.rest(); rest != "" || time.Since(begun) != c.after {
					t.Errorf("closed after %v with %q, want %v", time.Since(begun), rest, c.after)
				}
			})
		})
	}
}

func TestNoDeadlineOutlivesWhatItIsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := frontInMemory(t, func(w http.ResponseWriter, r *http.Request) {
			if control := http.NewResponseController(w); r.URL.Path == "/timed" {
				_ = control.SetReadDeadline(time.Now().Add(time.Second))
				_ = control.SetWriteDeadline(time.Now().Add(time.Hour + time.Second))
			}
			body, _ := io.ReadAll(r.Body)
			select {
			case <-time.After(time.Hour):
				w.Write(body)
			case <-r.Context().Done():
			}
		}).dial("POST /timed HTTP/1.1|Host: x|Content-Length: 1||a")
		c.expect(200, "a")
		<-time.After(time.Minute)
		c.send("POST / HTTP/1.1|Host: x|Content-Length: 1||")
		<-time.After(time.Hour)
		c.send("b")
		c.expect(200, "b")
	})
}

func TestShutdownLosesNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := frontInMemory(t, func(w http.ResponseWriter, r *http.Request) {
			<-time.After(time.Minute)
			hello(w, r)
		})
		idle := f.dial(simple)
		idle.expect(200, "hello")
		busy, late, silent := f.dial(simple), f.dial(""), f.dial("")
		synctest.Wait()
		begun, done := time.Now(), make(chan error)
		go func() { done <- f.Shutdown(t.Context()) }()
		if idle.rest(); time.Since(begun) != 0 {
			t.Errorf("an idle connection is closed after %v", time.Since(begun))
		}
		<-time.After(900 * time.Millisecond)
		late.send(simple)
		if silent.rest(); time.Since(begun) > 2*time.Second {
			t.Errorf("a silent connection is closed after %v", time.Since(begun))
		}
		if !busy.expect(200, "hello").Close || !late.expect(200, "hello").Close {
			t.Error("an answer does not say that it is the last")
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
		if rest := f.dial("").rest(); rest != "" || time.Since(begun) > 62*time.Second {
			t.Errorf("a later connection gets %q, until %v", rest, time.Since(begun))
		}
	})
}

func TestCloseEndsWhatShutdownLeaves(t *testing.T) {
	eachKind(t, func(t *testing.T, kind string) {
		begun, ended := make(chan struct{}), make(chan struct{})
		f := newFront(t, kind, func(_ http.ResponseWriter, r *http.Request) {
			close(begun)
			<-r.Context().Done()
			close(ended)
		})
		c := f.dial(simple)
		wait(t, begun, "the request")
		over, cancel := context.WithCancel(t.Context())
		cancel()
		if err := f.Shutdown(over); err != context.Canceled {
			t.Errorf("Shutdown: %v", err)
		}
		f.Close()
		wait(t, ended, "the end of the request")
		if rest := c.rest(); rest != "" {
			t.Errorf("the client gets %q", rest)
		}
	})
}

func TestServeOutlivesALackOfDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failed, begun := 0, time.Now()
		s := h1server.Server{AcceptFailed: func(error) { failed++ }}
		err := s.Serve(accepting{accept: func() (net.Conn, error) {
			if failed < 12 {
				return nil, &net.OpError{Op: "accept", Err: os.NewSyscallError("accept", syscall.EMFILE)}
			}
			return nil, net.ErrClosed
		}})
		if took := time.Since(begun); !errors.Is(err, net.ErrClosed) || took != 5275*time.Millisecond {
			t.Errorf("%v after %v", err, took)
		}
	})
}

func TestPlainHTTPAtATLSListenerIsAnswered(t *testing.T) {
	failed := make(chan error, 1)
	f := newFront(t, secure, hello, func(s *h1server.Server) { s.HandshakeFailed = func(_ net.Addr, err error) { failed <- err } })
	c := f.dial("").Conn.(*tls.Conn).NetConn()
	_, _ = io.WriteString(c, wire(simple))
	if all, _ := io.ReadAll(c); !strings.Contains(string(all), "Client sent an HTTP request to an HTTPS server") {
		t.Errorf("answer %q", all)
	}
	if err := wait(t, failed, "the report"); !strings.Contains(err.Error(), "HTTP request to an HTTPS server") {
		t.Errorf("reported: %v", err)
	}
}

func TestAnotherProtocolGetsItsConnection(t *testing.T) {
	type key struct{}
	f := newFront(t, secure, hello, func(s *h1server.Server) {
		s.ConnContext = func(ctx context.Context, _ net.Conn) context.Context { return context.WithValue(ctx, key{}, "known") }
		s.NextProto = func(ctx context.Context, c *tls.Conn) { _, _ = io.WriteString(c, ctx.Value(key{}).(string)) }
	})
	_, config := certificates()
	config = config.Clone()
	config.NextProtos = []string{"other"}
	if all, err := io.ReadAll(tls.Client(f.dial("").Conn.(*tls.Conn).NetConn(), config)); string(all) != "known" || err != nil {
		t.Errorf("read %q, %v", all, err)
	}
}

// A client far away, or on a busy machine, needs more than a second for its handshake.
func TestShutdownWaitsForAHandshake(t *testing.T) {
	server, client := certificates()
	server = server.Clone()
	server.SessionTicketsDisabled = true // a pipe has no room for one
	synctest.Test(t, func(t *testing.T) {
		f := frontInMemory(t, hello, func(c net.Conn) net.Conn { return tls.Server(c, server) })
		slow, silent := tls.Client(f.dial("").Conn, client), f.dial("")
		synctest.Wait()
		begun, done := time.Now(), make(chan error, 1)
		go func() { done <- f.Shutdown(t.Context()) }()
		<-time.After(3 * time.Second)
		if err := slow.Handshake(); err != nil {
			t.Fatal(err)
		}
		<-time.After(900 * time.Millisecond)
		_, _ = io.WriteString(slow, wire(simple))
		if all, _ := io.ReadAll(slow); !strings.Contains(string(all), "hello") {
			t.Errorf("answer %q", all)
		}
		silent.rest()
		if err := <-done; err != nil || time.Since(begun).Round(time.Second) != 5*time.Second {
			t.Errorf("with a connection that never shakes hands: %v after %v", err, time.Since(begun))
		}
	})
}
