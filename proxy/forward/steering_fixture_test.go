package forward_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/steering"
)

// compared is a cluster on the simulated clock. Its servers are named by letters, and all clients begin at a.
type compared struct {
	*forward.Cluster
	t          *testing.T
	claims     map[string]*balancer.Claim
	moves      []steering.Move
	with       forward.Credentials // nil for the cluster's own
	afterWrite func(*forward.Write)

	mu      sync.Mutex // guards the rest
	faults  map[string]http.Handler
	arrived string // the server of each request
}

func upstreamID(server rune) string { return string(server) + ":80" }

// compare runs a test with such a cluster.
func compare(t *testing.T, servers string, test func(t *testing.T, c *compared)) {
	synctest.Test(t, func(t *testing.T) {
		c := &compared{t: t, claims: map[string]*balancer.Claim{}, faults: map[string]http.Handler{}}
		var ids []string
		for _, s := range servers {
			ids = append(ids, upstreamID(s))
		}
		c.Cluster = testdaemon.ClusterOf(t, func(_ context.Context, _, address string) (net.Conn, error) {
			return pipeTo(func(conn net.Conn) { c.serve(address[:1], conn) }), nil
		}, ids...)
		members := removeMembers(c.Cluster)
		members[0].Preferred = true
		c.Pool.Set(members)
		testdaemon.Owner(c.Cluster).OnMoved = func(m steering.Move) { c.moves = append(c.moves, m) }
		test(t, c)
		<-time.After(time.Minute) // for slow handlers
		for _, m := range c.Pool.Status() {
			if m.InFlight != 0 || m.Streams != 0 {
				t.Errorf("attempts have not ended exactly once: %+v", m)
			}
		}
	})
}

func (c *compared) serve(server string, conn net.Conn) {
	for in := bufio.NewReader(conn); ; {
		r, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		io.Copy(io.Discard, r.Body)
		c.mu.Lock()
		c.arrived += server
		handler := c.faults[server]
		c.mu.Unlock()
		if handler == nil || r.URL.Path == "/version" {
			handler = fakeapi.Text(http.StatusOK, "ok")
		}
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		resp := w.Result()
		resp.ContentLength = int64(w.Body.Len())
		resp.Write(conn)
	}
}

// fail gives servers a handler for all paths but /version. A nil handler repairs them.
func (c *compared) fail(servers string, h http.Handler) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range servers {
		c.faults[string(s)] = h
	}
}

func (c *compared) configure(edit func(*balancer.Config)) {
	config := c.Pool.Config()
	edit(&config)
	c.Pool.Configure(config)
}

type senderWith struct {
	forward.Sender
	credentials forward.Credentials
}

func (s senderWith) Credentials() forward.Credentials         { return s.credentials }
func (senderWith) Header(http.Header, string) (injected bool) { return true }

// send forwards a request such as "GET /api". It returns the servers that were asked and the status, as in "ab200".
func (c *compared) send(client, request string) string {
	if c.claims[client] == nil {
		c.claims[client] = new(balancer.Claim)
	}
	method, path, _ := strings.Cut(request, " ")
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(c.t.Context(), method, path, nil)
	admitted := &testdaemon.Gates(c.Cluster, &accesscontrol.Registry{}, unobserved{}).Admit(w, r).Request
	admitted.Account = forward.Account{Key: client, Client: &client, Claim: c.claims[client]}
	if c.with != nil {
		admitted.Sender = senderWith{admitted.Sender, c.with}
	}
	admitted.Listener.AfterWrite = c.afterWrite
	forward.Serve(admitted)
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	result := c.arrived + strconv.Itoa(w.Code)
	c.arrived = ""
	return result
}

// want sends a request once for each word of results.
func (c *compared) want(client, request, results string) {
	c.t.Helper()
	var got []string
	for range strings.FieldsSeq(results) {
		got = append(got, c.send(client, request))
	}
	if got := strings.Join(got, " "); got != results {
		c.t.Errorf("%s, %s: got %s, want %s", client, request, got, results)
	}
}

func (c *compared) wantAt(client, server string) {
	c.t.Helper()
	c.want(client, "GET /version", server+"200")
}

// wantNamed checks which servers are marked as failing, and which have an open breaker.
func (c *compared) wantNamed(failing, open string) {
	c.t.Helper()
	var gotFailing, gotOpen string
	for _, m := range c.Pool.Status() {
		if _, ok := c.Cluster.Steering.FailingAt(m.ID); ok {
			gotFailing += m.ID[:1]
		}
		if m.Breaker != balancer.BreakerClosed {
			gotOpen += m.ID[:1]
		}
	}
	if gotFailing != failing || gotOpen != open {
		c.t.Errorf("failing: %q, open breakers: %q, want %q and %q", gotFailing, gotOpen, failing, open)
	}
}
