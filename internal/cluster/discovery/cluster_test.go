package discovery

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
)

// fakeCluster is the cluster of a [Finder] and a [Resolver].
type fakeCluster struct {
	config   config.Cluster
	endpoint *auth.Endpoint
	isHost   bool
	members  map[string]Member
	working  []string // these upstreams are READY
	busy     []string

	status int      // of the response to a lookup; 0 for none
	listed []string // in that response

	mu      sync.Mutex  // guards the fields below
	lookups []time.Time // when each was sent
	calls   []string    // like "update"
}

func newFakeCluster(server string) *fakeCluster {
	return &fakeCluster{
		config:   config.Cluster{Discovery: config.Discovery{Mode: config.DiscoverEndpoints, Interval: 30 * time.Second}},
		endpoint: endpointAt(server), members: map[string]Member{}, status: http.StatusOK,
	}
}

func endpointAt(server string) *auth.Endpoint {
	u, _ := url.Parse(server)
	return &auth.Endpoint{
		Origin: server, URL: u, TLS: new(tls.Config), Proxy: func(*http.Request) (*url.URL, error) { return nil, nil },
	}
}

func (c *fakeCluster) note(call string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, call)
}

func (c *fakeCluster) noteLookup() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lookups = append(c.lookups, time.Now())
}

// lookupTimes returns when the lookups were sent, counted from the first.
func (c *fakeCluster) lookupTimes() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var times []string
	for _, at := range c.lookups {
		times = append(times, at.Sub(c.lookups[0]).String())
	}
	return strings.Join(times, " ")
}

func (c *fakeCluster) Config() *config.Cluster         { return &c.config }
func (c *fakeCluster) Endpoint() *auth.Endpoint        { return c.endpoint }
func (c *fakeCluster) AwaitFirstProbe(context.Context) {}
func (c *fakeCluster) ServerIsHost() bool              { return c.isHost }
func (c *fakeCluster) Members() map[string]Member      { return c.members }
func (c *fakeCluster) OnResult(bool)                   {}
func (c *fakeCluster) OnDropped()                      { c.note("dropped") }
func (c *fakeCluster) Verified(id string) bool         { return c.members[id].Verified }
func (c *fakeCluster) Works(id string) bool            { return slices.Contains(c.working, id) }
func (c *fakeCluster) Has(id string) bool              { return c.Works(id) }
func (c *fakeCluster) Busy(id string) bool             { return slices.Contains(c.busy, id) }
func (c *fakeCluster) MoveWatches(id string)           { c.note("move watches " + id) }

func (c *fakeCluster) Update() error {
	c.note("update")
	return nil
}

func (c *fakeCluster) State(id string) health.State {
	if c.Works(id) {
		return health.Ready
	}
	return health.Down
}

func (c *fakeCluster) Get(context.Context, string, string) (body []byte, status int, err error) {
	c.noteLookup()
	if c.status == 0 {
		return nil, 0, io.EOF
	}
	var items []string
	for _, address := range c.listed {
		ip, port, _ := net.SplitHostPort(address)
		items = append(items, fmt.Sprintf(`{"endpoints":[{"addresses":[%q]}],"ports":[{"port":%s}]}`, ip, port))
	}
	return fmt.Appendf(nil, `{"kind":"EndpointSliceList","items":[%s]}`, strings.Join(items, ",")), c.status, nil
}
