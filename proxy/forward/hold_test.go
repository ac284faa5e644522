package forward_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

const responseOK = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

// pipeTo returns an in-memory connection whose other end is handled by serve.
func pipeTo(serve func(net.Conn)) net.Conn {
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		serve(server)
	}()
	return client
}

// dialUnless returns a dial func for servers that respond 200. refuse may block.
func dialUnless(refuse func(address string) bool) func(context.Context, string, string) (net.Conn, error) {
	return func(_ context.Context, _, address string) (net.Conn, error) {
		if refuse(address) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
		}
		return pipeTo(testdaemon.Canned(responseOK)), nil
	}
}

// removeMembers empties a cluster's pool, and returns the former members.
func removeMembers(c *forward.Cluster) (members []balancer.Member[*upstream.Upstream]) {
	for _, m := range c.Pool.Status() {
		a := c.Pool.Force(m.ID, nil, balancer.CachedRead)
		members = append(members, balancer.Member[*upstream.Upstream]{ID: m.ID, Value: a.Value()})
		a.Done()
	}
	c.Pool.Set(nil)
	return members
}

// getAs forwards a client's GET, and returns the status.
func getAs(t *testing.T, c *forward.Cluster, client, path string) int {
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil)
	admitted := &testdaemon.Gates(c, &accesscontrol.Registry{}, unobserved{}).Admit(w, r).Request
	admitted.Account.Client = &client
	forward.Serve(admitted)
	return w.Code
}

func TestOneClientCannotFillTheQueueForAnUpstream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testdaemon.ClusterOf(t, dialUnless(func(string) bool { return false }), "a.test:80")
		members := removeMembers(c)
		var flood sync.WaitGroup
		var refused atomic.Int32
		for range 1000 {
			flood.Go(func() {
				getAs(t, c, "batch", "/api")
				refused.Add(1)
			})
		}
		<-time.After(1500 * time.Millisecond)
		if n := refused.Load(); n != 125 {
			t.Errorf("%d of one client's 1000 requests did not wait, want 125", n)
		}
		time.AfterFunc(time.Second, func() { c.Pool.Set(members) })
		if code := getAs(t, c, "alice", "/api"); code != http.StatusOK {
			t.Errorf("another client got %d, want it to wait for the server", code)
		}
		flood.Wait()
	})
}

// The dial to the address takes longer than both the retry window and the hold.
func TestAFallbackByNameFollowsOneByAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const address, name = "192.0.2.1:80", "api.test:80"
		start := time.Now()
		c := testdaemon.ClusterOf(t, dialUnless(func(to string) bool {
			<-time.After(15*time.Second - time.Since(start))
			return to == address
		}), address, name)
		members := removeMembers(c)
		var fallbacks []string
		testdaemon.Owner(c).OnFallback = func(tried []string) *upstream.Upstream {
			for _, m := range members {
				if !slices.Contains(tried, m.ID) {
					fallbacks = append(fallbacks, m.ID)
					return m.Value
				}
			}
			return nil
		}
		code := getAs(t, c, "alice", "/api")
		if code != http.StatusOK || !slices.Equal(fallbacks, []string{address, name}) {
			t.Errorf("got %d after fallbacks to %q, want 200 from the name", code, fallbacks)
		}
	})
}

// The first dial is refused at once. The second outlasts the hold, and fails just as the outage ends.
func TestAHoldRestartsIfAServerBecameReadyDuringASlowDial(t *testing.T) {
	for ready, want := range []int{http.StatusServiceUnavailable, http.StatusOK} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			c := testdaemon.ClusterOf(t, dialUnless(func(string) bool {
				left := 3*time.Second - time.Since(start)
				if time.Since(start) > 0 {
					<-time.After(left)
				}
				return left >= 0
			}), "a.test:80")
			testdaemon.Owner(c).Ready = make([]upstream.Ready, ready)
			if code := getAs(t, c, "alice", "/api"); code != want {
				t.Errorf("with %d READY servers: got %d, want %d", ready, code, want)
			}
		})
	}
}
