package testdaemon

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/http/h1server"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/testing/fakecluster"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// This file is for tests that need a handler without a daemon around it.

// Front is where a handler is served.
type Front struct {
	Listener net.Listener
	URL      string
}

// Serve serves a handler as a listener does, until the test ends.
func Serve(t testing.TB, h http.Handler) Front {
	l := testnet.Listen(t, "127.0.0.1:0")
	s := &h1server.Server{Handler: h, HeadTimeout: time.Minute, IdleTimeout: time.Minute}
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(l) })
	t.Cleanup(func() {
		l.Close()
		serving.Wait()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Errorf("a request does not end: %v", err)
		}
	})
	return Front{l, "http://" + l.Addr().String()}
}

// ClusterAt returns a cluster with one API server. serve is called with each connection to the
// server, on a goroutine of its own.
func ClusterAt(tb testing.TB, serve func(net.Conn)) *forward.Cluster {
	l := testnet.Listen(tb, "127.0.0.1:0")
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				defer conn.Close()
				serve(conn)
			})
		}
	})
	tb.Cleanup(func() {
		l.Close()
		serving.Wait()
	})
	return ClusterOf(tb, testnet.Dialer(tb), l.Addr().String())
}

// ClusterOf returns a cluster whose API servers speak plain HTTP at the addresses.
func ClusterOf(tb testing.TB, dial func(ctx context.Context, network, address string) (net.Conn, error), addresses ...string) *forward.Cluster {
	var members []balancer.Member[*upstream.Upstream]
	for _, address := range addresses {
		u := upstream.New(upstream.Options{Cluster: "test", ID: address, URL: &url.URL{Scheme: "http", Host: address}, Dial: dial})
		tb.Cleanup(func() { u.Close(); u.CloseIdle() })
		members = append(members, balancer.Member[*upstream.Upstream]{ID: address, Value: u})
	}
	pool := balancer.NewPool[*upstream.Upstream](balancer.DefaultConfig(), balancer.Options{})
	pool.Set(members)
	tb.Cleanup(func() { pool.Set(nil) })
	return NewCluster(pool)
}

// NewCluster returns a cluster with a fake owner and an empty credential.
func NewCluster(pool *balancer.Pool[*upstream.Upstream]) *forward.Cluster {
	c := forward.NewCluster("test", pool, new(fakecluster.Owner))
	c.Credentials = Anonymous{}
	c.Groups = apigroups.New()
	return c
}

// Owner returns the fake owner of a cluster from this package.
func Owner(c *forward.Cluster) *fakecluster.Owner { return c.Upstreams.(*fakecluster.Owner) }

// Configure changes some of a cluster's settings.
func Configure(c *forward.Cluster, change func(*forward.Settings)) {
	s := c.Settings()
	change(&s)
	c.Configure(s)
}

// Gates returns the gates of a single listener without a filter, for tests that pass admitted
// requests on themselves.
func Gates(cluster *forward.Cluster, registry *accesscontrol.Registry, observer accesscontrol.Observer) *accesscontrol.Listener {
	l := &accesscontrol.Listener{Name: "proxy", Registry: registry, Cluster: cluster, APIPrefix: "/", Observer: observer}
	l.Log = zap.NewNop()
	l.Current = func() *accesscontrol.Listener { return l }
	return l
}

// Canned answers each request, which must have no body, with the same bytes.
func Canned(answer string) func(net.Conn) {
	return func(conn net.Conn) {
		in := bufio.NewReader(conn)
		out := []byte(answer)
		for {
			line, err := in.ReadSlice('\n')
			if err == nil && len(line) == len("\r\n") { // the head's end
				_, err = conn.Write(out)
			}
			if err != nil {
				return
			}
		}
	}
}

// Anonymous is a credential without anything in it.
type Anonymous struct{}

// EmptyLease is the lease of [Anonymous].
var EmptyLease auth.Lease

// Lease implements [forward.Credentials].
func (Anonymous) Lease(context.Context) (*auth.Lease, error) { return &EmptyLease, nil }

// Refused implements [forward.Credentials].
func (Anonymous) Refused(context.Context, *auth.Lease) (*auth.Lease, error) { return nil, io.EOF }

// NoObserver is an observer that keeps nothing.
type NoObserver struct{}

// Begin implements [accesscontrol.Observer].
func (NoObserver) Begin(*accesscontrol.Request) {}

// End implements [accesscontrol.Observer].
func (NoObserver) End(*accesscontrol.Request) {}

// Denied implements [accesscontrol.Observer].
func (NoObserver) Denied(*http.Request, accesscontrol.Denial) {}

// Discard is a ResponseWriter that throws away what it gets.
type Discard struct{ Fields http.Header }

// Header implements [http.ResponseWriter].
func (w *Discard) Header() http.Header { return w.Fields }

// WriteHeader implements [http.ResponseWriter].
func (w *Discard) WriteHeader(int) {}

// Write implements [http.ResponseWriter].
func (w *Discard) Write(p []byte) (int, error) { return len(p), nil }

// Flush implements [http.Flusher].
func (w *Discard) Flush() {}
