// Package passthrough serves listeners that pass TCP connections to a cluster's API servers
// without reading them: at once (mode passthrough), or after an HTTP CONNECT (mode connect). It
// uses no credential, and dials only members of the cluster's pool: the target of a CONNECT is
// compared with their names, and is never resolved or dialled.
package passthrough

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/net/connlimit"
	"github.com/kuberelay/kuberelay/internal/net/duplex"
	"github.com/kuberelay/kuberelay/internal/net/proxyheader"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Settings is the part of a [Server] that a reload replaces. It is immutable.
type Settings struct {
	Listener string
	// Connect requires each connection to begin with an HTTP CONNECT.
	Connect bool
	Cluster Cluster
	// Listeners returns a new slice with the bound addresses of all listeners that serve the cluster.
	Listeners func() []net.Addr
	// Allowed are the networks of clients. Without any, only this machine is served.
	Allowed []netip.Prefix
	// PerAddress is how many connections one client address may have.
	PerAddress int
	// KeepAlive is the period of TCP keep-alive probes to clients; zero: 15s; negative: none.
	KeepAlive time.Duration
	// DrainLimit is how long a drained connection may go on without a pause.
	DrainLimit time.Duration
	AccessLog  bool
	Metrics    *Metrics
	// Track registers a connection as in flight, so that it ends with its server.
	Track Tracker
	// HostRemoved reports whether an operator has removed this host, which then passes no new connection.
	// It may be nil.
	HostRemoved func() bool
}

// Server has the connections of one listener. Its methods are safe for concurrent use.
type Server struct {
	log      *zap.Logger
	limiter  *connlimit.Limiter
	settings atomic.Pointer[Settings] // nil: the listener has another mode; changed under mu
	refusals logthrottle.Throttle
	names    knownNames
	count    atomic.Int64 // len(open); changed under mu

	mu       sync.Mutex
	open     map[*connection]struct{}
	byPeer   map[connlimit.Peer]int
	draining bool
}

// maxRefusals bounds the different refusals that are logged within a throttle's interval.
const maxRefusals = 16

// NewServer returns a server that takes no connection before [Server.Update]. limiter says how
// many connections it may have.
func NewServer(log *zap.Logger, limiter *connlimit.Limiter) *Server {
	return &Server{
		log: log, limiter: limiter, refusals: logthrottle.Throttle{Max: maxRefusals},
		open: make(map[*connection]struct{}), byPeer: make(map[connlimit.Peer]int),
	}
}

var (
	errNotAllowed = &flight.EndedError{Reason: flight.ClosePolicy, Message: "allowedCIDRs no longer has the client's address"}
	errChanged    = &flight.EndedError{
		Reason: flight.CloseRemoved, Message: "the listener was removed, or has another mode or cluster",
	}
)

// Update applies settings, which are nil if the listener has another mode now. It ends the connections of
// clients that are no longer allowed, and drains those of another mode or cluster.
func (s *Server) Update(next *Settings) {
	s.mu.Lock()
	s.settings.Store(next)
	s.mu.Unlock()
	for _, c := range s.connections() {
		switch {
		case next != nil && !next.allows(c.from):
			c.cut(errNotAllowed)
		case next == nil || next.Connect != c.settings.Connect || next.Cluster.Route.Name != c.settings.Cluster.Route.Name:
			c.drain(errChanged)
		}
	}
}

// Drain ends each connection when it is next idle, including connections that are still being accepted.
// Call it after closing the listener. stop is true for a shutdown, and false if a reload has removed the
// listener.
func (s *Server) Drain(stop bool) {
	why := error(errChanged)
	if stop {
		why = flight.ErrStopping
	}
	s.mu.Lock()
	s.draining = true
	s.mu.Unlock()
	for _, c := range s.connections() {
		c.drain(why)
	}
}

// Close ends all connections at once.
func (s *Server) Close() {
	for _, c := range s.connections() {
		c.end(errChanged)
	}
}

// Len returns the number of open connections. It takes no lock, because status and metrics must not block.
func (s *Server) Len() int { return int(s.count.Load()) }

func (s *Server) connections() []*connection {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]*connection, 0, len(s.open))
	for c := range s.open {
		all = append(all, c)
	}
	return all
}

// Divert wraps l. While the server has settings, Accept hands connections to the server instead of returning
// them. A reload can thus change a listener's mode and keep its socket.
func (s *Server) Divert(l net.Listener) net.Listener { return &diverting{l, s} }

type diverting struct {
	net.Listener
	server *Server
}

// Accept implements [net.Listener].
func (l *diverting) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || !l.server.take(c) {
			return c, err
		}
	}
}

var connectionGuard = guard.At("passed connection")

// take serves or refuses a connection, unless the listener has another mode. It does not block.
func (s *Server) take(client net.Conn) bool {
	if s.settings.Load() == nil {
		return false
	}
	from := client.RemoteAddr()
	if proxied, ok := client.(*proxyheader.Conn); ok {
		client = proxied.TCPConn // package duplex copies a bare TCP connection fastest
	}
	c := &connection{server: s, client: client, from: from, peer: connlimit.Host(from), began: time.Now()}
	c.ctx, c.end = context.WithCancelCause(context.Background())
	refused, draining := s.admit(c, from, s.limiter.Limit())
	switch {
	case c.settings == nil:
		c.end(nil)
		return false
	case refused != nil:
		c.end(nil)
		c.record(refused)
		reset(client)
		return true
	case draining:
		c.drain(errChanged)
	}
	connectionGuard.Go(c.serve, func() {
		c.end(nil)
		s.forget(c)
		client.Close()
	})
	return true
}

// admit assigns the settings to a connection and registers it, under one lock so that no reload misses it.
func (s *Server) admit(c *connection, from net.Addr, limit int) (refused *refusal, draining bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.settings = s.settings.Load()
	if c.settings == nil {
		return nil, s.draining
	}
	switch {
	case !c.settings.allows(from):
		refused = notAllowed
	case s.byPeer[c.peer] >= c.settings.PerAddress:
		refused = addressFull
	case len(s.open) >= limit:
		refused = listenerFull
	default:
		s.open[c] = struct{}{}
		s.byPeer[c.peer]++
		s.count.Add(1)
		s.limiter.AddPassed(1)
	}
	return refused, s.draining
}

func (s *Server) forget(c *connection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, c)
	s.count.Add(-1)
	s.limiter.AddPassed(-1)
	s.byPeer[c.peer]--
	if s.byPeer[c.peer] == 0 {
		delete(s.byPeer, c.peer)
	}
}

func (s *Settings) allows(client net.Addr) bool {
	switch a := client.(type) {
	case *net.UnixAddr:
		return true // the socket's mode decides
	case *net.TCPAddr:
		ip := a.AddrPort().Addr().Unmap().WithZone("")
		if len(s.Allowed) == 0 {
			return ip.IsLoopback()
		}
		return slices.ContainsFunc(s.Allowed, func(p netip.Prefix) bool { return p.Contains(ip) })
	}
	return false
}

// reset closes a connection so that the client sees an error, and this host keeps no state of it.
func reset(c net.Conn) {
	duplex.ResetOnClose(c)
	c.Close()
}
