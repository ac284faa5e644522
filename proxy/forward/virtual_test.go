package forward_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/hedge"
)

// inMemory returns a handler in front of two API servers, for tests in virtual time. serve gets each
// connection that is not among the first refusals, which are refused.
func inMemory(t *testing.T, refusals int, serve func(net.Conn)) (h http.Handler, dialed *[]string) {
	var mu sync.Mutex
	dialed = new([]string)
	dial := func(_ context.Context, _, address string) (net.Conn, error) {
		mu.Lock()
		defer mu.Unlock()
		if *dialed = append(*dialed, address); len(*dialed) <= refusals {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
		}
		return pipeTo(serve), nil
	}
	cluster := testdaemon.ClusterOf(t, dial, "a.test:80", "b.test:80")
	return proxy.NewHandler(proxy.Options{Name: "proxy", Registry: &accesscontrol.Registry{},
		Observer: testdaemon.NoObserver{}, APIPrefix: "/", Cluster: cluster}), dialed
}

func TestARefusedRequestGoesToTheNextServerWithoutAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, dialed := inMemory(t, 1, testdaemon.Canned("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"))
		w, begun := httptest.NewRecorder(), time.Now()
		h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api/v1/pods", nil))
		if took := time.Since(begun); w.Code != http.StatusOK || took != 0 {
			t.Errorf("got %d after %v, want 200 at once", w.Code, took)
		}
		if got := *dialed; len(got) != 2 || got[0] == got[1] {
			t.Errorf("dialed %q, want each server once", got)
		}
	})
}

// The body of an error is inspected before anything is passed on, so the wait for it needs a limit.
func TestAnErrorWhoseBodyHangsIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _ := inMemory(t, 0, testdaemon.Canned("HTTP/1.1 503 Service Unavailable\r\nContent-Length: 100\r\n\r\n"))
		w, begun := httptest.NewRecorder(), time.Now()
		h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/api/v1/pods", nil))
		if took := time.Since(begun); w.Code < 500 || took == 0 || took > 30*time.Second {
			t.Errorf("got %d after %v, want an error after a wait of at most 30 s", w.Code, took)
		}
	})
}

// The read is slow, so it is repeated over a new connection, and the repeat gets a 503.
func TestRetryAfterForARepeatPausesOnlyIfItIsTheAPIServers(t *testing.T) {
	for path, want := range map[string]bool{"/api/v1/nodes/a": true, "/apis/metrics.k8s.io/v1/nodes/a": false} {
		synctest.Test(t, func(t *testing.T) {
			serve := func(conn net.Conn) {
				for in, reused := bufio.NewReader(conn), false; ; reused = true {
					switch r, err := http.ReadRequest(in); {
					case err != nil:
						return
					case reused:
						<-time.After(3 * time.Second)
					case r.URL.Path == path:
						io.WriteString(conn, "HTTP/1.1 503 Busy\r\nRetry-After: 60\r\nContent-Length: 0\r\n\r\n")
						return
					}
					io.WriteString(conn, responseOK)
				}
			}
			dial := func(context.Context, string, string) (net.Conn, error) { return pipeTo(serve), nil }
			c := testdaemon.ClusterOf(t, dial, "a.test:80")
			c.Groups.Learn("metrics.k8s.io", "v1")
			testdaemon.Configure(c, func(s *forward.Settings) {
				s.Hedge = hedge.Config{After: hedge.Auto, Budget: 1}
			})
			repeated := false
			testdaemon.Owner(c).OnHedged = func(result string) { repeated = repeated || result == "lost" }
			getAs(t, c, "alice", "/api")
			getAs(t, c, "alice", path)
			if paused := c.Pool.PausedFor("a.test:80", nil); !repeated || paused != want {
				t.Errorf("%s: repeated %t and paused %t, want true and %t", path, repeated, paused, want)
			}
		})
	}
}
