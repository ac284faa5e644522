package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/relay"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// member is one upstream and what it was built from.
type member struct {
	source     string // one of the Source constants of package admin
	url        *url.URL
	name       string        // the host:port of url, which is the upstream's ID unless address is set
	address    string        // IP:port, if the name has several addresses
	unlisted   bool          // the name no longer has the address
	advertised bool          // it is a kuberelay host that the kubeconfig does not name as its server
	listed     bool          // the host is in the kubeconfig's list of hosts
	leaving    bool          // the member gets no new requests, and is removed after its last one
	tls        *tls.Config   // nil for http
	generation uint64        // the generation of the kubeconfig's endpoint
	key        string        // gossip.UpstreamID
	through    relay.Peer    // zero for a direct route
	dial       relay.Connect // opens a TCP connection over the member's route, for a probe
	connect    relay.Connect // does the same for requests, if the member has a proof
	proof      *proof
	upstream   *upstream.Upstream
	*known
}

// known is what has been found out about a member. It is guarded by Cluster.mu.
type known struct {
	original    bool // the cluster had the member before any server was READY
	announced   bool // the member's first state was logged
	assumed     bool // the member's class comes from peers, until its first probe
	probed      bool // the member was probed at least once
	version     health.Version
	versionRead bool // the version was read since the probes last lost their connection
}

// update calls refresh, and then reports the change to the hooks.
func (c *Cluster) update() error {
	if err := c.refresh(); err != nil {
		return err
	}
	c.hooks.Changed()
	return nil
}

// refresh brings the upstreams in line with the kubeconfig, the configuration and the last
// discovery. Upstreams that stay keep their connections. Removed upstreams may finish their
// requests. After an error, nothing has changed.
func (c *Cluster) refresh() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil
	}
	wanted, order, err := plan(c, c.config.Load())
	if err != nil {
		return err
	}
	targets := make([]health.Target, 0, len(order))
	for _, id := range order {
		m := wanted[id]
		initial := health.Suspect
		if m.source == admin.SourceDiscovered || m.relayed() {
			initial = health.Down
		}
		targets = append(targets, health.Target{ID: id, URL: m.url, Address: m.address, Initial: initial})
		if back := c.removed[id]; back != nil {
			back()
			delete(c.removed, id)
		}
	}
	old := c.members
	c.members = wanted
	c.group.Set(targets)
	c.fillPool(order)
	for id, m := range old {
		if now := wanted[id]; now == nil || now.upstream != m.upstream {
			m.upstream.Close()
			c.prober.Forget(id)
		}
	}
	return nil
}

// plan lists the upstreams that the cluster would have under a configuration, and creates the new
// ones. c.mu is held.
func plan(c *Cluster, with *config.Cluster) (wanted map[string]*member, order []string, err error) {
	endpoint := c.kubeconfig.Endpoint()
	var discovered []string
	discovers := with.Discovery.Mode == config.DiscoverEndpoints
	if discovers && !c.hosts.serverIsHost.Load() {
		discovered = c.discovered
	}
	if wanted, order, err = membersOf(endpoint, with.Servers, c.addresses, discovered); err != nil {
		return nil, nil, err
	}
	if discovers {
		advertised, removed := c.hosts.members(endpoint)
		order = dropHosts(wanted, addHosts(wanted, order, endpoint, advertised), removed)
	}
	order = addRelayed(wanted, order, c.relayed)
	identity := c.proofs.identityOf(endpoint)
	for id, m := range wanted {
		before := c.members[id]
		m.proof = &proof{identity: identity}
		if before != nil && before.proof.identity == identity && before.url.String() == m.url.String() && before.through == m.through {
			m.proof = before.proof
		}
		if before != nil && before.proof == m.proof && before.same(m) {
			m.upstream, m.dial, m.connect, m.tls, m.known = before.upstream, before.dial, before.connect, before.tls, before.known
			continue
		}
		m.known = &known{original: !c.everReady.Load()}
		if err = m.open(c, id, endpoint); err != nil {
			return nil, nil, err
		}
	}
	return wanted, order, nil
}

// same reports whether the connections of one member can be kept for another member with the same
// route. They cannot if the server name differs, as it may between a discovered and a configured
// server.
func (m *member) same(other *member) bool {
	return m.generation == other.generation && (m.tls == nil || m.tls.ServerName == other.tls.ServerName)
}

// fillPool gives the balancer the members with their states. c.mu is held.
func (c *Cluster) fillPool(order []string) {
	c.metrics.SetUpstreams(c.name, order)
	members := make([]balancer.Member[*upstream.Upstream], 0, len(order))
	for _, s := range c.group.Snapshot() {
		members = append(members, balancer.Member[*upstream.Upstream]{ID: s.ID, Value: c.members[s.ID].upstream, Class: class(s.State, s.Cause)})
		c.metrics.Upstream(c.name, s.ID).State(s.State.String())
	}
	c.pool.Set(members)
	c.syncDrained()
}

// membersOf lists the upstreams by host:port. The addresses of the kubeconfig's server come first.
func membersOf(endpoint *auth.Endpoint, configured []string, addresses map[string][]address, discovered []string) (members map[string]*member, order []string, err error) {
	if !verifies(endpoint) {
		discovered = nil
	}
	members = make(map[string]*member)
	add := func(u *url.URL, source, serverName string, at address) {
		if members[at.id] == nil {
			members[at.id] = newMember(endpoint, u, source, serverName, at)
			order = append(order, at.id)
		}
	}
	addNamed := func(u *url.URL, source string) {
		name := upstream.HostPort(u)
		if addresses[name] == nil || !direct(endpoint, u) {
			add(u, source, u.Hostname(), address{id: name})
			return
		}
		for _, a := range addresses[name] {
			if !a.leaving || !slices.Contains(discovered, a.id) {
				add(u, source, u.Hostname(), a)
			}
		}
	}
	addNamed(endpoint.URL, admin.SourceKubeconfig)
	for _, server := range configured {
		u, err := config.ParseServer(server)
		if err != nil {
			return nil, nil, err
		}
		addNamed(u, admin.SourceFlag)
	}
	for _, id := range discovered {
		// The certificate has to be for the name by which the kubeconfig knows the cluster, because
		// an address alone proves nothing.
		add(withHost(endpoint.URL, id), admin.SourceDiscovered, endpoint.URL.Hostname(), address{id: id})
	}
	return members, order, nil
}

// newMember describes the server of a URL at one of its addresses.
func newMember(endpoint *auth.Endpoint, u *url.URL, source, serverName string, at address) *member {
	m := &member{source: source, url: u, name: upstream.HostPort(u), unlisted: !at.lost.IsZero(), leaving: at.leaving, generation: endpoint.Generation}
	if at.id != m.name {
		m.address, u = at.id, withHost(u, at.id)
	}
	m.key = gossip.UpstreamID(u.String(), endpoint.Authority)
	if u.Scheme == "https" {
		m.tls = &tls.Config{MinVersion: tls.VersionTLS12}
		if endpoint.TLS != nil {
			m.tls = endpoint.TLS.Clone()
		}
		if m.tls.ServerName == "" {
			m.tls.ServerName = serverName
		}
	}
	return m
}

func withHost(u *url.URL, host string) *url.URL {
	return &url.URL{Scheme: u.Scheme, Host: host, Path: u.Path, RawPath: u.RawPath}
}

// verifies reports whether the kubeconfig verifies the servers' certificates. If it does not,
// discovered addresses are not used, because any machine that answers there would get the
// credential.
func verifies(e *auth.Endpoint) bool { return e.TLS != nil && !e.TLS.InsecureSkipVerify }

// open gives the member its upstream, which has no connections yet.
func (m *member) open(c *Cluster, id string, endpoint *auth.Endpoint) error {
	direct, err := dialOf(c, id, m, endpoint)
	if err != nil {
		return err
	}
	address, dial := cmp.Or(m.address, m.name), c.proofs.provedDial(id, m.proof, direct)
	m.dial = func(ctx context.Context) (net.Conn, error) { return direct(ctx, "tcp", address) }
	m.connect = func(ctx context.Context) (net.Conn, error) { return dial(ctx, "tcp", address) }
	m.upstream = upstream.New(upstream.Options{
		Cluster: c.name, ID: id, URL: m.url, Address: m.address, Origin: endpoint.Origin, Generation: m.generation, TLS: m.tls, Dial: dial,
		MaxDials: m.maxDials(), Evidence: func() silence.Evidence { return c.group.Evidence(id) },
	})
	return nil
}

// dialOf returns the dial func of a member's route.
func dialOf(c *Cluster, id string, m *member, endpoint *auth.Endpoint) (h1.DialFunc, error) {
	if m.relayed() {
		return dialThrough(c, id, m.through), nil
	}
	dial := c.dial
	if dial == nil {
		dial = h1.NewDialer().DialContext
	}
	via, err := endpoint.Proxy(&http.Request{URL: m.url, Header: http.Header{}})
	if err != nil {
		return nil, fmt.Errorf("egress proxy for %s: %w", m.url.Host, err)
	}
	if via != nil {
		if dial, err = h1.ProxyDial(via, dial, nil); err != nil {
			return nil, fmt.Errorf("egress proxy for %s: %w", m.url.Host, err)
		}
	}
	return dial, nil
}

func (c *Cluster) member(id string) *member { return allMembers(c)[id] }

// allMembers returns the members by their IDs. The map is replaced, never changed.
func allMembers(c *Cluster) map[string]*member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.members
}
