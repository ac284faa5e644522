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
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/cluster/openwork"
	"github.com/kuberelay/kuberelay/internal/cluster/testread"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/relay"
	"github.com/kuberelay/kuberelay/proxy/passthrough"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// member describes one upstream. Each refresh of the [memberSet] creates new members.
type member struct {
	source     string // one of the Source constants of package admin
	url        *url.URL
	name       string         // the host:port of url, which is the upstream's ID unless address is set
	address    string         // IP:port, if the name has several addresses
	unlisted   bool           // the address has left DNS or the list of hosts; not the opposite of listed
	retained   bool           // it was discovered, but the cluster no longer lists it: see standby.go
	namedAgain bool           // see [verify.Address.NamedAgain]
	advertised bool           // it is a kuberelay host that the kubeconfig does not name as its server
	listed     bool           // the host is in the kubeconfig's list of hosts
	leaving    bool           // the member gets no new requests, and is removed after its last one
	perNode    bool           // its certificate may lack the server name: see [endpoints.AcceptNodeCertificate]
	tls        *tls.Config    // nil for http
	generation uint64         // grows whenever the kubeconfig's connection settings change
	key        string         // identifies the server to peers: see [gossip.UpstreamID]
	through    relay.Peer     // the peer that relays the connections; zero for a direct route
	identity   *identity      // tracks the cluster's UID, against which the address is verified
	record     *verify.Record // whether the address is verified to belong to the cluster
	probing    *atomic.Int32  // counts the requests on probe connections; shared by all members with this record

	activity *passthrough.Activity // shared by all members with this ID, because the connections outlive them
	tests    *testread.State       // likewise, because the breaker outlives them
	// nameActivity has the connections that were dialled by name. All members with this name share it.
	nameActivity *passthrough.Activity
	*memberState
}

// memberState holds a member's connections and probe history. It survives a refresh of the
// [memberSet] if the connections can be reused.
type memberState struct {
	upstream *upstream.Upstream
	proxy    *url.URL      // the egress proxy of a direct route, if any
	dial     relay.Connect // opens a TCP connection over the member's route, for a probe
	connect  relay.Connect // does the same for requests, if package verify allows it

	anonymousTLS      *tls.Config               // see [Cluster.anonymousTLS]
	refusesCredential atomic.Bool               // see [Cluster.setRefusesCredential]
	reportedSince     atomic.Pointer[time.Time] // when that last changed the reported state
	credentialRetry   credentialRetry

	initial   bool         // the member was added before any server was READY
	probed    atomic.Bool  // it was probed at least once
	responded atomic.Bool  // it has responded to a probe
	restarts  atomic.Int64 // how many probes have failed in a way that suggests a stopped or starting process

	lastProbe    atomic.Pointer[health.Result]
	latencies    atomic.Pointer[[]time.Duration] // of the latest probes: see [member.latency]
	probeSent    atomic.Pointer[time.Time]       // nil unless a probe waits for its response
	probes       atomic.Int64                    // how many probes have ended
	worked       atomic.Bool                     // some probe has passed, or found the server running but not ready
	served       atomic.Bool                     // some probe has found that it serves requests
	nodeVerified atomic.Bool                     // its certificate lacks the server name, and was accepted as a node's
	markedUntil  atomic.Pointer[time.Time]       // the end of its mark, at the last call of [Cluster.reportFailing]
	dialTimedOut atomic.Pointer[time.Time]       // when a request's dial timed out; nil if one has succeeded since
	reportedBy   atomic.Pointer[string]          // the first peer to report it DOWN before this host did; reset by a probe's response

	work openwork.State

	// Guarded by memberSet.mu.
	announced    bool // the member's first state was logged
	assumed      bool // its balancer class is a guess, which its first probe replaces
	version      health.Version
	versionRead  bool // the version was read since the probes last lost their connection
	versionCode  int  // the HTTP status of the probe that last read the version
	versionFails int  // how often in a row the version could not be read
}

// primary reports whether the member is the kubeconfig's server, or an address that its name resolves to.
func (m *member) primary() bool {
	return m.source == admin.SourceKubeconfig && !m.unlisted && !m.relayed()
}

// byName reports whether the member is the kubeconfig's server, reached as kubectl would reach it.
func (m *member) byName() bool { return m.primary() && m.address == "" }

// configured reports whether the user has listed the member in addition to the kubeconfig's server.
func (m *member) configured() bool { return m.source == admin.SourceFlag || m.listed }

// target returns the member as a target for requests of the health checks.
func (m *member) target() health.Target {
	return health.Target{ID: m.upstream.ID, URL: m.url, Address: m.address}
}

// sameTLS reports whether two members for one address have the same TLS settings, so that connections can
// be reused. The server name may change when a discovered server becomes a configured one.
func (m *member) sameTLS(other *member) bool {
	sameName := m.tls == nil || m.tls.ServerName == other.tls.ServerName
	return sameName && m.generation == other.generation && m.perNode == other.perNode
}

// membersOf lists the upstreams by host:port. The addresses of the kubeconfig's server come first.
func membersOf(
	endpoint *auth.Endpoint, configured []string, addresses map[string][]discovery.Address, discovered discovery.ServerList,
) (members map[string]*member, order []string, err error) {
	if !discovery.VerifiesCerts(endpoint) {
		discovered = discovery.ServerList{}
	}
	members = make(map[string]*member)
	add := func(u *url.URL, source, serverName string, at discovery.Address) {
		switch known := members[at.ID]; {
		case known == nil:
			members[at.ID] = newMember(endpoint, u, source, serverName, at)
			order = append(order, at.ID)
		case source == admin.SourceFlag && known.leaving && !at.Leaving:
			members[at.ID] = newMember(endpoint, u, source, serverName, at) // it has left only the other name
		case source == admin.SourceFlag:
			known.namedAgain = true
		}
	}
	addNamed := func(u *url.URL, source string) {
		name := upstream.HostPort(u)
		if addresses[name] == nil || !discovery.Direct(endpoint, u) {
			add(u, source, u.Hostname(), discovery.Address{ID: name})
			return
		}
		for _, a := range addresses[name] {
			if !a.Leaving || !slices.Contains(discovered.Addresses, a.ID) {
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
	for i, id := range discovered.All() {
		// Require a certificate for the kubeconfig's server name. A certificate for the IP address alone
		// does not identify an API server.
		add(withHost(endpoint.URL, id), admin.SourceDiscovered, endpoint.URL.Hostname(), discovery.Address{ID: id})
		members[id].perNode = discovered.PrimaryListed && members[id].source == admin.SourceDiscovered
		members[id].retained = i >= len(discovered.Addresses) && members[id].source == admin.SourceDiscovered
	}
	return members, order, nil
}

// newMember returns the member for one address of the server at u.
func newMember(endpoint *auth.Endpoint, u *url.URL, source, serverName string, at discovery.Address) *member {
	m := &member{
		source: source, url: u, name: upstream.HostPort(u), unlisted: !at.UnlistedAt.IsZero(), leaving: at.Leaving,
		generation: endpoint.Generation,
	}
	if at.ID != m.name {
		m.address = at.ID
		u = withHost(u, at.ID)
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

// open creates the member's upstream and dial funcs. It opens no connection.
func (m *member) open(c *Cluster, id string, endpoint *auth.Endpoint) (err error) {
	dial := c.dialName
	if m.relayed() {
		dial = c.dialThrough(id, m.through)
	} else if m.proxy, err = endpoint.Proxy(&http.Request{URL: m.url, Header: http.Header{}}); m.proxy != nil {
		dial, err = httpclient.ProxyDial(m.proxy, dial, endpoint.TLS)
	} else if m.address == "" && net.ParseIP(m.url.Hostname()) == nil && discovery.VerifiesCerts(endpoint) {
		dial = c.dialNameOrLastAddress(m.name)
	}
	if err != nil {
		return fmt.Errorf("egress proxy for %s: %w", m.url.Host, err)
	}
	if m.perNode {
		m.tls = m.tls.Clone() // routes through peers share the original
		endpoints.AcceptNodeCertificate(m.tls, m.name, m.nodeVerified.Store)
	}
	m.anonymousTLS = withoutClientCertificate(m.tls)
	address := cmp.Or(m.address, m.name)
	verified := c.verifiedDial(m, m.recordTimeouts(dial))
	healthData := silence.Source(func() silence.HealthData {
		e := c.group.HealthData(id)
		e.Resting = c.usage.gate.Closed()
		e.Woken = c.usage.justWoken()
		if e.Direct = m.byName(); e.Direct && e.Alternative {
			e.Alternative = c.otherTakesRequests(id)
		}
		return e
	})
	m.dial = func(ctx context.Context) (net.Conn, error) { return dial(ctx, "tcp", address) }
	m.connect = func(ctx context.Context) (net.Conn, error) {
		return healthData.Dial(ctx, silence.QuickDial, func(ctx context.Context) (net.Conn, error) {
			return verified(ctx, "tcp", address)
		})
	}
	m.upstream = upstream.New(upstream.Options{
		Cluster: c.name, ID: id, URL: m.url, Address: m.address, Origin: endpoint.Origin, Generation: m.generation,
		TLS: m.tls, Dial: verified,
		MaxDials: m.maxDials(), HealthData: healthData,
		VerifyConn: func(ctx context.Context, remote net.Addr, opened time.Time) error {
			return c.verifyWrite(ctx, m, remote, opened)
		},
	})
	return nil
}

// recordTimeouts returns a dial func that sets dialTimedOut after a timeout, and clears it after a success.
func (m *member) recordTimeouts(dial httpclient.DialFunc) httpclient.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err == nil {
			m.dialTimedOut.Store(nil)
		} else if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
			m.dialTimedOut.Store(new(time.Now()))
		}
		return conn, err
	}
}
