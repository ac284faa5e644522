package testnet

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime/debug"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/listen"
)

const (
	// timeLimit ends a test that waits for ever. Health checks would keep its clock running.
	timeLimit = time.Hour
	// leakLimit is how long a goroutine may outlast its test.
	leakLimit = 2 * time.Minute
)

// networks maps the [testing.TB] of each running [Test] to its *network.
var networks sync.Map

// Test is like [synctest.Test], and gives f an in-memory network of its own.
func Test(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		networks.Store(t, &network{t: t, listeners: map[string]*Listener{}})
		stuck := time.AfterFunc(timeLimit, func() {
			debug.SetTraceback("all")
			panic(t.Name() + " has not ended after an hour of simulated time")
		})
		t.Cleanup(func() {
			<-time.After(leakLimit)
			stuck.Stop()
			networks.Delete(t)
		})
		f(t)
	})
}

// Run runs f as a subtest of t, with [Test].
func Run(t *testing.T, name string, f func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Test(t, f) })
}

// of returns the network of a test, or nil if the test uses real sockets.
func of(t testing.TB) *network {
	value, _ := networks.Load(t)
	n, _ := value.(*network)
	return n
}

// Simulated reports whether t is inside [Test].
func Simulated(t testing.TB) bool { return of(t) != nil }

// Listen opens a TCP listener on the test's network.
func Listen(t testing.TB, address string) net.Listener {
	t.Helper()
	l, err := listen.TCP(Context(t), address)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// Context returns a context with which a daemon opens its listeners on the test's network. It is canceled
// with t.Context.
func Context(t testing.TB) context.Context {
	if n := of(t); n != nil {
		return listen.WithNetwork(t.Context(), n.listen)
	}
	return t.Context()
}

// Dialer returns the dial func of the test's network.
func Dialer(t testing.TB) func(ctx context.Context, network, address string) (net.Conn, error) {
	if n := of(t); n != nil {
		return n.dial
	}
	return new(net.Dialer).DialContext
}

// Dial opens a TCP connection on the test's network, and closes it when the test ends.
func Dial(t testing.TB, address string) net.Conn {
	t.Helper()
	c, err := Dialer(t)(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// HTTPClient returns a client on the test's network, whose idle connections are closed when the test ends.
func HTTPClient(t testing.TB) *http.Client {
	transport := &http.Transport{DialContext: Dialer(t)}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

// HTTPServer is like [httptest.NewServer] on the test's network. The server is closed when the test ends.
func HTTPServer(t testing.TB, h http.Handler) *httptest.Server {
	t.Helper()
	s := &httptest.Server{Listener: Listen(t, "127.0.0.1:0"), Config: &http.Server{Handler: h, ReadHeaderTimeout: time.Minute}}
	s.Start()
	t.Cleanup(s.Close)
	return s
}
