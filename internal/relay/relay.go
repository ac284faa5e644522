package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
)

// Peer is another host's relay.
type Peer struct {
	Name    string // in gossip, and in its certificate
	Address string // host:port
}

// Connect opens a TCP connection to one API server.
type Connect func(context.Context) (net.Conn, error)

// Options are what a [Relay] is built from. All fields but Dial and Dialer are required. The
// funcs are called without a lock held.
type Options struct {
	Log        *zap.Logger
	Registerer prometheus.Registerer
	// Dialer opens the TCP connections to peers. The relay sets its LocalAddr.
	Dialer net.Dialer
	// Dial, if set, is used instead of Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Find returns a function that connects directly to a server (host:port) of a cluster, or why peers may
	// not use that server. The relay connects to nothing else.
	Find func(cluster, server string) (Connect, Refusal)
	// Clusters returns the names of the configured clusters, for the metrics.
	Clusters func() []string
	// Peers returns the live peers, and a channel that is closed when they may have changed.
	Peers func() ([]gossip.Peer, <-chan struct{})
}

// Relay is this host's relay: it serves peers, and dials through them. Its methods are safe for
// concurrent use.
type Relay struct {
	options  Options
	address  string     // as configured
	gossipIP netip.Addr // to which gossip is bound, if its configuration has an IP address
	settings atomic.Pointer[Settings]
	metrics  *metrics
	refusals logthrottle.Throttle // log lines by reason

	handshakes *limiter // by the caller's IP address
	joined     *limiter // by the caller's name
	work       sync.WaitGroup
	checks     atomic.Pointer[map[string]check] // the latest results, by peer

	mu        sync.Mutex
	listener  net.Listener             // nil until it is open
	listenErr error                    // why the listener is not open
	stopping  bool                     // the listener is closed
	callers   map[*caller]struct{}     // the accepted connections
	dialSlots map[string]chan struct{} // by peer: a semaphore that limits outgoing handshakes
}

// New reads the certificates, and opens no socket. It returns nil if no relay is configured.
func New(c gossip.Config, o Options) (*Relay, error) {
	if !c.Relay.Enabled() {
		return nil, nil
	}
	s, err := Load(c)
	if err != nil {
		return nil, fmt.Errorf("gossip.relay.%w", err)
	}
	r := &Relay{
		options: o, address: c.Relay.BindAddress,
		handshakes: newLimiter(maxHandshakesOfHost, maxHandshakes),
		joined:     newLimiter(maxConnectionsOfPeer, maxConnections()),
		callers:    make(map[*caller]struct{}),
		dialSlots:  make(map[string]chan struct{}),
	}
	if host, _, err := transport.SplitHostPort(cmp.Or(c.BindAddress, c.AdvertiseAddress)); err == nil {
		r.gossipIP, _ = netip.ParseAddr(host) // for a name, the kernel chooses
	}
	if o.Dial == nil {
		r.options.Dial = r.dialFromOwnAddress
	}
	r.settings.Store(s)
	r.checks.Store(&map[string]check{})
	r.metrics = newMetrics(o.Registerer, &r.checks, func() float64 { return float64(r.settings.Load().expires.Expires.Unix()) })
	return r, nil
}

// Prepare reads the files of another configuration. Nothing changes before apply is called; that
// also closes the connections of callers which are no longer accepted. r may be nil.
func (r *Relay) Prepare(c gossip.Config) (apply func(), err error) {
	switch {
	case r == nil && !c.Relay.Enabled():
		return func() {}, nil
	case r == nil || r.address != c.Relay.BindAddress:
		return nil, errors.New("gossip.relay: a reload cannot enable or disable the relay, nor change its bindAddress: restart kuberelay")
	}
	s, err := Load(c)
	if err != nil {
		return nil, fmt.Errorf("gossip.relay.%w", err)
	}
	return func() { r.apply(s) }, nil
}
