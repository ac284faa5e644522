package forward

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/testing/fakecluster"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/hedge"
	"github.com/kuberelay/kuberelay/proxy/target"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// scriptedCluster runs the retry loop against API servers in memory, under synctest. The n-th request that arrives
// at any server gets the n-th reaction of the script, and later ones get 200.
type scriptedCluster struct {
	*Cluster
	owner    fakecluster.Owner
	rules    fakeRules
	listener Listener
	servers  []*upstream.Upstream
	verified atomic.Bool // a request has asked for the cluster identity check of its connection

	mu       sync.Mutex
	script   []serverReaction // guarded by mu
	arrivals []arrival        // guarded by mu
}

// arrival is a request as an API server has received it.
type arrival struct{ server, token string }

// serverReaction is what an API server does after it has read a request.
type serverReaction func(*scriptedCluster, net.Conn)

func responds(code int, body string, headers ...string) serverReaction {
	return func(_ *scriptedCluster, conn net.Conn) {
		lines := append([]string{fmt.Sprintf("HTTP/1.1 %d ", code), fmt.Sprintf("Content-Length: %d", len(body))}, headers...)
		_, _ = io.WriteString(conn, strings.Join(lines, "\r\n")+"\r\n\r\n"+body) // the attempt may have been cancelled
	}
}

func closesConnection(_ *scriptedCluster, conn net.Conn) { conn.Close() }

// respondsLate responds long after a hedge, or a repeat over a new connection, is due.
func respondsLate(c *scriptedCluster, conn net.Conn) {
	time.Sleep(3 * reconnectAfter)
	responds(http.StatusOK, "")(c, conn)
}

// afterRevocation revokes the client before the server reacts.
func afterRevocation(react serverReaction) serverReaction {
	return func(c *scriptedCluster, conn net.Conn) {
		c.rules.ended.Store(&flight.EndedError{Reason: flight.CloseRevoked, Message: "the client was revoked"})
		react(c, conn)
	}
}

// withScriptedCluster runs a subtest with a cluster of the given number of API servers.
func withScriptedCluster(t *testing.T, name string, servers int, test func(*testing.T, *scriptedCluster)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := &scriptedCluster{listener: Listener{Log: zap.NewNop()}}
			for i := range servers {
				c.addServer(t, fmt.Sprint("server-", i))
			}
			c.Cluster = NewCluster("", poolOf(c.servers...), &c.owner)
			c.Groups = apigroups.New()
			c.rules.lease = auth.CallerLease("first")
			defer time.Sleep(time.Minute) // the losers of hedges outlive their requests
			test(t, c)
		})
	})
}

func (c *scriptedCluster) addServer(t *testing.T, id string) {
	u := upstream.New(upstream.Options{
		ID: id, URL: &url.URL{Scheme: "http", Host: id},
		Dial: func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go c.serveConnection(id, far)
			return near, nil
		},
		VerifyConn: func(context.Context, net.Addr, time.Time) error {
			c.verified.Store(true)
			return nil
		},
	})
	t.Cleanup(u.Close)
	c.servers = append(c.servers, u)
}

func (c *scriptedCluster) serveConnection(server string, conn net.Conn) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	for {
		r, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		_, _ = io.Copy(io.Discard, r.Body) // a request with a partial body has arrived too
		c.record(arrival{server, strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")})(c, conn)
	}
}

// record notes a request, and returns the reaction to it.
func (c *scriptedCluster) record(a arrival) serverReaction {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.arrivals = append(c.arrivals, a)
	if n := len(c.arrivals); n <= len(c.script) {
		return c.script[n-1]
	}
	return responds(http.StatusOK, "")
}

// hedgeReads turns on hedges, and repeats over a new connection.
func (c *scriptedCluster) hedgeReads() {
	s := c.Settings()
	s.Hedge = hedge.Config{After: hedge.After(100 * time.Millisecond), Budget: 1}
	c.Configure(s)
}

// request returns an admitted request for a line such as "GET /api".
func (c *scriptedCluster) request(line, body string) *Request {
	method, uri, _ := strings.Cut(line, " ")
	in := httptest.NewRequest(method, uri, strings.NewReader(body))
	r := &Request{
		Writer: httptest.NewRecorder(), HTTP: in, Start: time.Now(), AuditID: "id",
		Path: in.URL.Path, EscapedPath: in.URL.Path, Target: target.Parse(method, in.URL.Path, in.URL.RawQuery),
		Cluster: c.Cluster, Listener: &c.listener,
	}
	hooks := requestHooks{&c.rules, r}
	r.Permit = hooks
	r.Sender = hooks
	r.Rules = hooks
	r.Observer = hooks
	r.Flight = hooks
	r.Classify()
	return r
}

// serve forwards a request with a new script, and returns what has arrived at the servers.
func (c *scriptedCluster) serve(r *Request, script ...serverReaction) []arrival {
	c.mu.Lock()
	c.script = script
	c.arrivals = nil
	c.mu.Unlock()
	Serve(r)
	return c.arrived()
}

func (c *scriptedCluster) arrived() []arrival {
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.arrivals)
}

// fakeRules stands in for the state of package accesscontrol.
type fakeRules struct {
	ended   atomic.Pointer[flight.EndedError] // why requests are no longer permitted
	lease   *auth.Lease
	newer   *auth.Lease            // replaces lease after a 401; may be nil
	leaseAt map[string]*auth.Lease // replaces lease at a server
}

func (f *fakeRules) Lease(context.Context) (*auth.Lease, error) { return f.lease, nil }

func (f *fakeRules) Refused(context.Context, *auth.Lease) (*auth.Lease, error) {
	if f.newer == nil {
		return nil, auth.ErrNoNewerCredential
	}
	f.lease = f.newer
	return f.lease, nil
}

// requestHooks implements the hooks of one request. As on a single listener, a client may send its own credential.
type requestHooks struct {
	rules *fakeRules
	r     *Request
}

func (h requestHooks) Check() *flight.EndedError { return h.rules.ended.Load() }
func (h requestHooks) Renew() *flight.EndedError { return h.rules.ended.Load() }
func (h requestHooks) AllowsPod() bool           { return true }
func (h requestHooks) Credentials() Credentials  { return h.rules }

func (h requestHooks) LeaseAt(_ context.Context, u *upstream.Upstream) (*auth.Lease, error) {
	return cmp.Or(h.rules.leaseAt[u.ID], h.rules.lease), nil
}

func (h requestHooks) Header(header http.Header, _ string) (injected bool) {
	own := h.r.HTTP.Header.Get("Authorization")
	header.Set("Authorization", cmp.Or(own, h.r.Lease.Authorization().Reveal()))
	return own == ""
}

func (requestHooks) Connections(u *upstream.Upstream) *upstream.Connections    { return u.Own() }
func (requestHooks) NoCredential(err error, _ bool) *Failure                   { return &Failure{Cause: err} }
func (requestHooks) RefusedCredential() *Failure                               { return nil }
func (requestHooks) Begin() *Failure                                           { return nil }
func (requestHooks) Answered()                                                 {}
func (requestHooks) End()                                                      {}
func (requestHooks) Attempt(*upstream.Upstream, bool, context.CancelCauseFunc) {}
func (requestHooks) Streaming(bool, *flight.Stream)                            {}
func (requestHooks) Idle()                                                     {}
func (requestHooks) Redirect(http.Header, Origin) bool                         { return true }
func (requestHooks) Switched(http.Header) (Tap, *Failure)                      { return nil, nil }
func (requestHooks) NoUpgrade(int)                                             {}
