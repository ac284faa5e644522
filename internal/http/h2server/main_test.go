package h2server

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/kuberelay/kuberelay/internal/testing/h2wire"
	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

const (
	headTimeout = 10 * time.Second
	idleTimeout = 5 * time.Minute
	maxHead     = 64 << 10
	anyStream   = 1<<31 - 1
)

// pipe is the server's end of a connection.
type pipe struct {
	net.Conn
	closeWrite func() error
}

func (pipe) ConnectionState() tls.ConnectionState { return tls.ConnectionState{ServerName: "secure"} }
func (p pipe) CloseWrite() error                  { return p.closeWrite() }

// inbox is the client's end, with room for so many of the server's writes.
type inbox struct {
	net.Conn
	writes chan []byte
	rest   []byte
}

func (b *inbox) fill(ctx context.Context) {
	defer close(b.writes)
	for p := make([]byte, maxFrame); ; {
		n, err := b.Conn.Read(p)
		if err != nil {
			return
		}
		select {
		case b.writes <- bytes.Clone(p[:n]):
		case <-ctx.Done():
		}
	}
}

func (b *inbox) Read(p []byte) (int, error) {
	if len(b.rest) == 0 {
		if b.rest = <-b.writes; b.rest == nil {
			return 0, io.EOF
		}
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}

// fixture is a server with one connection, on a simulated clock.
type fixture struct {
	*h2wire.Client
	t       *testing.T
	server  *Server
	wire    *inbox
	served  chan error
	release chan struct{} // ends the answers of /hold

	requests, running, head atomic.Int64
}

func (f *fixture) HeadGrows(n int) { f.head.Add(int64(n)) }
func (f *fixture) HeadEnded()      { f.head.Store(0) }

func (f *fixture) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.requests.Add(1)
	f.running.Add(1)
	defer f.running.Add(-1)
	if r.URL.Path == "/refuse" {
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprint(w, "who?")
		return
	}
	w.(interface{ Identified() }).Identified()
	control := http.NewResponseController(w)
	switch r.URL.Path {
	case "/hold":
		_ = control.Flush()
		select {
		case <-f.release:
		case <-r.Context().Done():
		}
	case "/abort":
		fmt.Fprint(w, "half")
		_ = control.Flush()
		w.(interface{ Abort() }).Abort()
	case "/close":
		w.Header().Set("Connection", "close")
	case "/hint":
		w.WriteHeader(http.StatusEarlyHints)
	case "/endless":
		err := control.SetWriteDeadline(time.Now().Add(time.Second))
		for err == nil {
			_, err = w.Write(make([]byte, 5000))
		}
	case "/describe":
		fmt.Fprint(w, r.TLS.ServerName, " ", r.Header, r.Body == http.NoBody)
	default:
		if _, err := io.Copy(w, r.Body); err != nil {
			panic(http.ErrAbortHandler)
		}
	}
}

// accept returns before the client has sent anything.
func accept(t *testing.T, room int) *fixture {
	t.Helper()
	near, far := net.Pipe()
	f := &fixture{t: t, served: make(chan error, 1), release: make(chan struct{}), wire: &inbox{Conn: near, writes: make(chan []byte, room)}}
	f.server = New(Options{Handler: f, MaxHeaderBytes: maxHead, HeadTimeout: headTimeout, IdleTimeout: idleTimeout})
	go f.wire.fill(t.Context())
	go func() {
		defer far.Close()
		f.served <- f.server.Serve(t.Context(), pipe{far, func() error { return near.SetReadDeadline(time.Now()) }}, f)
	}()
	t.Cleanup(func() { near.Close() })
	return f
}

// connected runs a test whose client has sent its preface.
func connected(t *testing.T, test func(*testing.T, *fixture), settings ...http2.Setting) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := accept(t, 1<<14)
		f.Client = h2wire.New(f.wire, settings...)
		test(t, f)
	})
}

// noWindow keeps the server from sending any body.
var noWindow = http2.Setting{ID: http2.SettingInitialWindowSize}

func (f *fixture) get(path string) uint32 { return f.Ask(":path", path) }

func (f *fixture) want(id uint32, status, body, end string) {
	f.t.Helper()
	if got, want := f.Answer(id), (h2wire.Answer{Status: status, Body: body, End: end}); got != want {
		f.t.Errorf("stream %d: %+v, want %+v", id, got, want)
	}
}

// serves also identifies the client.
func (f *fixture) serves() {
	f.t.Helper()
	f.want(f.get("/"), "200", "", h2wire.Ended)
}

func (f *fixture) wantEnd(why error, within time.Duration) {
	f.t.Helper()
	select {
	case err := <-f.served:
		if !errors.Is(err, why) {
			f.t.Errorf("the connection ended with %v, want %v", err, why)
		}
	case <-time.After(within + time.Millisecond):
		f.t.Errorf("the connection is open after %v", within)
	}
}
