package h2client

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

func TestShortRequestsAtGosServer(t *testing.T) {
	server := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/broken":
			http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		case "/large":
			w.Write(make([]byte, 3*largeWindow))
		default:
			w.Header().Set("Content-Length", r.URL.Query().Get("length"))
			io.Copy(w, r.Body)
		}
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	var dials atomic.Int32
	tr := New(func(ctx context.Context) (net.Conn, error) {
		dials.Add(1)
		config := &tls.Config{RootCAs: server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs, NextProtos: []string{"h2"}}
		return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", server.Listener.Addr().String())
	}, silence.FailFast)
	defer tr.Close()
	if tr.Ready() {
		t.Error("ready without a connection")
	}
	tr.Keep()
	for name, test := range map[string]struct {
		request Request
		length  int
	}{
		"a body":                   {Request{Method: "PUT", Target: "/?length=16384", Payload: []byte(strings.Repeat("x", frameSize))}, frameSize},
		"a body above all windows": {Request{Method: "PUT", Target: "/?length=3145728", Payload: make([]byte, 3<<20)}, 3 << 20},
		"a HEAD":                   {Request{Method: "HEAD", Target: "/?length=100"}, 0},
		"a large response":         {Request{Target: "/large"}, 3 * largeWindow},
	} {
		test.request.Host = "api"
		resp, err := tr.Do(t.Context(), &test.request)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		awaited := resp.Body.(*Body).Await()
		if body, err := io.ReadAll(resp.Body); awaited != nil || err != nil || len(body) != test.length {
			t.Errorf("%s: %d bytes, %v, %v", name, len(body), awaited, err)
		}
		resp.Body.Close()
	}
	resp, err := tr.Do(t.Context(), &Request{Host: "api", Target: "/broken"})
	if err != nil || resp.Body.(*Body).Await() == nil {
		t.Errorf("a response that breaks off after its header: %v, and no error from Await", err)
	}
	if tr.Keep(); !tr.Ready() || dials.Load() != 1 {
		t.Errorf("ready: %t, after %d dials", tr.Ready(), dials.Load())
	}
}

func TestStreamsThatEndEarly(t *testing.T) {
	server := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/watch" {
			http.NewResponseController(w).Flush()
		}
		<-r.Context().Done()
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	address := server.Listener.Addr().String()
	tr := New(func(ctx context.Context) (net.Conn, error) {
		config := &tls.Config{RootCAs: server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs, NextProtos: []string{"h2"}}
		return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
	}, silence.FailFast)
	defer tr.Close()
	watch, err := tr.Do(t.Context(), &Request{Host: "api", Target: "/watch"})
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Body.Close()
	if _, err := tr.Do(t.Context(), &Request{Host: "api", Target: "/", HeaderTimeout: time.Millisecond}); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a header that does not come: %v", err)
	}
	if tr.CloseAt("192.0.2.1:443"); !tr.Ready() {
		t.Error("the connection to another address was closed")
	}
	if tr.Drain(net.ErrClosed); tr.Ready() || watch.Body.(*Body).Ready() {
		t.Error("a drained connection takes new streams, or has ended its open one")
	}
	if tr.CloseAt(address); watch.Body.(*Body).Await() == nil {
		t.Error("the stream has survived its connection")
	}
}

func TestDrainEndsOnlyShortRequests(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		_, p := s.watch()
		read := s.send(Request{Target: "/", Host: "a", Short: true})
		s.Drain(net.ErrClosed)
		fails(t, read, net.ErrClosed)
		p.got("HEADERS 3", "CANCEL 3")
	})
}
