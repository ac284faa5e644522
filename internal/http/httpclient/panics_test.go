package httpclient_test

import (
	"context"
	"errors"
	"net"
	"net/url"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// Only their timer closes idle connections.
func TestIdleConnectionsExpireDespiteAPanic(t *testing.T) {
	s := newServer(t, hello)
	tr := s.transport(t, func(o *httpclient.Options) { o.IdleTimeout = 30 * time.Millisecond })
	planted := plant.At(t, "idle connections")
	hold(t, tr, 3)
	planted.Await()
	for range 3 {
		wait(t, s.closed, "the expiry of an idle connection")
	}
}

// Only the context's end aborts a dial through a silent proxy.
func TestProxyDialIsBoundedDespiteAPanic(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0") // accepts, and says nothing
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	dial, err := httpclient.ProxyDial(&url.URL{Scheme: "http", Host: l.Addr().String()}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	plant.At(t, "proxy dial end")
	tr := newTransport(t, httpclient.Options{Address: "192.0.2.1:6443", Dial: dial, DialTimeout: 30 * time.Millisecond})
	_, err = tr.Do(context.Background(), get("/"))
	if e := asError(t, err); e.Phase != httpclient.PhaseDial || !e.Timeout() {
		t.Errorf("phase %v, timeout %v, error %v", e.Phase, e.Timeout(), e)
	}
}

// The requests that wait for a dial would wait for ever.
func TestADialThatPanicsFailsItsRequest(t *testing.T) {
	tr := newServer(t, hello).transport(t)
	plant.At(t, "connection to an API server")
	_, err := tr.Do(t.Context(), get("/"))
	if e := asError(t, err); !e.NothingWritten() || !errors.Is(e, guard.ErrPanicked) {
		t.Errorf("got %v", e)
	}
}
