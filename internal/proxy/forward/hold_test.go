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
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy"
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
	admitted := &testdaemon.Gates(c, &proxy.Registry{}, unobserved{}).Admit(w, r).Request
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
