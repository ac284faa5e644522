package health

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestAFreshProbeFallsBackToTheExistingConnection(t *testing.T) {
	for name, c := range map[string]struct {
		dial func(ctx context.Context) error
		want ResultKind
	}{
		"if the name does not resolve": {func(context.Context) error { return new(net.DNSError) }, Pass},
		"if connecting is slow":        {func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, Pass},
		"but not if it is refused":     {func(context.Context) error { return syscall.ECONNREFUSED }, Refused},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			defer server.Close()
			var dials atomic.Int32
			p := NewHTTPProber(HTTPProberOptions{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				if dials.Add(1) > 1 {
					return nil, c.dial(t.Context())
				}
				return new(net.Dialer).DialContext(ctx, network, address)
			}})
			target := Target{ID: "a", URL: &url.URL{Scheme: "http", Host: server.Listener.Addr().String()}}
			defer p.Forget(target.ID)
			p.Probe(t.Context(), target, "/readyz", true)

			ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
			defer cancel()
			if r := p.Probe(ctx, target, "/readyz", true); r.Kind != c.want || r.Reconnected || dials.Load() != 2 {
				t.Errorf("got %v (%v) after %d dials, reconnected: %t; want %v after 2", r.Kind, r.Err, dials.Load(), r.Reconnected, c.want)
			}
		})
	}
}

func TestADialThatWaitedThroughAnOutageIsNotTheConnectTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tr transport
		for range 2 {
			outage := time.Now()
			<-time.After(8 * time.Second)
			tr.recordConnect(time.Now().Add(-time.Millisecond))
			tr.recordConnect(outage)
		}
		if got := tr.typicalConnectTime(); got != time.Millisecond {
			t.Errorf("connecting takes %v, want 1ms", got)
		}
	})
}

func TestAPingLeavesTheProbesAConnectionToFallBackTo(t *testing.T) {
	for name, path := range map[string]string{"it overlaps with a probe": "/overlap", "it is canceled": "/cancel"} {
		t.Run(name, func(t *testing.T) {
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			var unresolved atomic.Bool
			p := NewHTTPProber(HTTPProberOptions{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				if unresolved.Load() {
					return nil, new(net.DNSError)
				}
				return new(net.Dialer).DialContext(ctx, network, address)
			}})
			mux := http.NewServeMux()
			server := httptest.NewServer(mux)
			defer server.Close()
			target := Target{ID: "a", URL: &url.URL{Scheme: "http", Host: server.Listener.Addr().String()}}
			defer p.Forget(target.ID)
			pingCtx, cancel := context.WithCancel(ctx)
			defer cancel()
			mux.HandleFunc("/", func(http.ResponseWriter, *http.Request) {})
			mux.HandleFunc("/overlap", func(http.ResponseWriter, *http.Request) { p.Probe(ctx, target, "/readyz", true) })
			mux.HandleFunc("/cancel", func(_ http.ResponseWriter, r *http.Request) {
				cancel()
				<-r.Context().Done()
			})

			p.Probe(ctx, target, "/readyz", true)
			p.Probe(pingCtx, target, path, true)
			unresolved.Store(true)
			if r := p.Probe(ctx, target, "/readyz", true); r.Kind != Pass || r.Reconnected {
				t.Errorf("without DNS: %v, reconnected: %t; want a pass on the open connection", r.Kind, r.Reconnected)
			}
		})
	}
}
