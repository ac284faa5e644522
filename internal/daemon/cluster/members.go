package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/daemon/verify"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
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
	perNode    bool          // it may have a certificate of its own: see [endpoints.AcceptNodeCertificate]
	tls        *tls.Config   // nil for http
	generation uint64        // the generation of the kubeconfig's endpoint
	key        string        // gossip.UpstreamID
	through    relay.Peer    // zero for a direct route
	proxy      *url.URL      // the egress proxy of a direct route, if any
	dial       relay.Connect // opens a TCP connection over the member's route, for a probe
	connect    relay.Connect // does the same for requests, if package verify allows it
	identity   *identity
	record     *verify.Record // the address in identity
	upstream   *upstream.Upstream
	*known
}

// known is what has been found out about a member.
type known struct {
	original bool         // the cluster had the member before any server was READY
	probed   atomic.Bool  // the member was probed at least once
	answered atomic.Bool  // it has answered a probe
	restarts atomic.Int64 // how many probes have failed in a way that suggests a stopped or starting process

	lastProbe    published[health.Result]
	probing      atomic.Int32         // how many requests are using the probe connections
	probes       atomic.Int64         // how many probes have ended
	worked       atomic.Bool          // worksNow has been true
	nodeVerified atomic.Bool          // its certificate lacks the server name, and was accepted as a node's
	dialTimedOut published[time.Time] // when a request's dial timed out; zero if one has succeeded since

	// Guarded by roster.mu.
	announced    bool // the member's first state was logged
	assumed      bool // the member's class is not that of its state, until its first probe
	version      health.Version
	versionRead  bool // the version was read since the probes last lost their connection
	versionFails int  // how often in a row the version could not be read
}

// own reports whether the member is the kubeconfig's server, or an address that its name has now.
func (m *member) own() bool { return m.source == admin.SourceKubeconfig && !m.unlisted && !m.relayed() }

// byName reports whether the member is the kubeconfig's server, reached as kubectl would reach it.
func (m *member) byName() bool { return m.own() && m.address == "" }

// configured reports whether the user has named the member beside the kubeconfig's server.
func (m *member) configured() bool { return m.source == admin.SourceFlag || m.listed }

// target returns the member as a target for requests of the health checks.
func (m *member) target() health.Target {
	return health.Target{ID: m.upstream.ID, URL: m.url, Address: m.address}
}

// same reports whether the connections of one member can be kept for another member with the same
// route. They cannot if the server name differs, as it may between a discovered and a configured
// server.
func (m *member) same(other *member) bool {
	return m.generation == other.generation && m.perNode == other.perNode && (m.tls == nil || m.tls.ServerName == other.tls.ServerName)
}

// membersOf lists the upstreams by host:port. The addresses of the kubeconfig's server come first.
func membersOf(endpoint *auth.Endpoint, configured []string, addresses map[string][]address, discovered serverList) (members map[string]*member, order []string, err error) {
	if !verifies(endpoint) {
		discovered = serverList{}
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
			if !a.leaving || !slices.Contains(discovered.addresses, a.id) {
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
	for _, id := range discovered.addresses {
		// The certificate has to be for the name by which the kubeconfig knows the cluster, because
		// an address alone proves nothing.
		add(withHost(endpoint.URL, id), admin.SourceDiscovered, endpoint.URL.Hostname(), address{id: id})
		members[id].perNode = discovered.hadOwn && members[id].source == admin.SourceDiscovered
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
func (m *member) open(c *Cluster, id string, endpoint *auth.Endpoint) (err error) {
	dial := c.dialName
	if m.relayed() {
		dial = c.dialThrough(id, m.through)
	} else if m.proxy, err = endpoint.Proxy(&http.Request{URL: m.url, Header: http.Header{}}); m.proxy != nil {
		dial, err = h1.ProxyDial(m.proxy, dial, nil)
	} else if m.address == "" && net.ParseIP(m.url.Hostname()) == nil && verifies(endpoint) {
		dial = c.names.reached.around(dial)
	}
	if err != nil {
		return fmt.Errorf("egress proxy for %s: %w", m.url.Host, err)
	}
	if m.perNode {
		m.tls = m.tls.Clone() // routes through peers share the original
		endpoints.AcceptNodeCertificate(m.tls, m.name, m.nodeVerified.Store)
	}
	address, verified := cmp.Or(m.address, m.name), c.verifiedDial(m, m.recordTimeouts(dial))
	direct := m.byName()
	evidence := silence.Source(func() silence.Evidence {
		e := c.group.Evidence(id)
		e.Resting, e.Woken = c.usage.gate.Closed(), c.usage.justWoken()
		if e.Direct = direct; direct && e.Alternative {
			e.Alternative = c.hasReadyBeside(id)
		}
		return e
	})
	m.dial = func(ctx context.Context) (net.Conn, error) { return dial(ctx, "tcp", address) }
	m.connect = func(ctx context.Context) (net.Conn, error) {
		return evidence.Dial(ctx, silence.QuickDial, func(ctx context.Context) (net.Conn, error) { return verified(ctx, "tcp", address) })
	}
	m.upstream = upstream.New(upstream.Options{
		Cluster: c.name, ID: id, URL: m.url, Address: m.address, Origin: endpoint.Origin, Generation: m.generation, TLS: m.tls, Dial: verified,
		MaxDials: m.maxDials(), Evidence: evidence,
		Vouch: func(ctx context.Context, remote net.Addr, opened time.Time) error {
			return c.verifyWrite(ctx, m, remote, opened)
		},
	})
	return nil
}

// recordTimeouts returns a dial func that keeps dialTimedOut up to date.
func (k *known) recordTimeouts(dial h1.DialFunc) h1.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err == nil {
			k.dialTimedOut.store(time.Time{})
		} else if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
			k.dialTimedOut.store(time.Now())
		}
		return conn, err
	}
}

// hasReadyBeside reports whether another member is READY, and is not about to be removed. One whose
// dial has just timed out does not count: it is READY only because its probes have a connection.
func (c *Cluster) hasReadyBeside(id string) bool {
	for otherID, other := range c.roster.all() {
		dials := time.Since(other.dialTimedOut.load()) > silence.SlowDial
		if otherID != id && !other.leaving && dials && c.group.State(otherID) == health.Ready {
			return true
		}
	}
	return false
}
