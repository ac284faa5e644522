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
