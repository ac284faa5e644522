//go:build slow

package sim

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/kuberelay/kuberelay/config"
)

const (
	egressAddress = "10.3.0.1:3128"
	// privateAddress is the address that discovery lists if the API servers are on a private network.
	privateAddress = "10.4.0.1"
	// nearby is the latency within a machine, and to the egress proxy.
	nearby = 100 * time.Microsecond
)

// site is one copy of the world of a plan: a name server, perhaps an egress proxy, and a load
// balancer at each address of the name. The gateway and the API server are in gateway_test.go.
type site struct {
	*world
	*plan
	ctx       context.Context // ends with the site
	fronts    []*host         // the addresses of the name
	processes []*process
	requests  *rate.Limiter
	accepts   *rate.Limiter
	refused   atomic.Int32 // connections that the load balancer has turned away
	plugin    *plugin      // nil: the kubeconfig has a token

	editConfiguration func(*config.Configuration) // of kuberelay; may be nil

	seenMu sync.Mutex
	seen   []sighting // guarded by seenMu
}

// visit makes a copy of a plan's world on a clock of its own, runs a func in it, and ends it. It
// returns the findings.
func visit(t *testing.T, p *plan, logger *zap.Logger, do func(s *site)) (findings []string) {
	defer watch(scenario{Seed: p.seed}).stop()
	defer func() {
		if fault := recover(); fault != nil { // synctest panics if goroutines stay blocked
			findings = append(findings, fmt.Sprintf("0s leaked: %v", fault))
		}
	}()
	synctest.Test(t, func(*testing.T) {
		w := &world{Seed: p.seed, began: time.Now()}
		if p.secondToken != "" {
			w.dir = newDirectory(t)
		}
		w.log, w.net = w.withAlarm(logger), newNetwork(w)
		ctx, cancel := context.WithCancel(context.Background())
		// The buckets leave room for the first probes of each address.
		s := &site{
			world: w, plan: p, ctx: ctx,
			requests: bucket(p.requestRate, 20+4*p.addressCount()), accepts: bucket(p.connectionRate, 10+2*p.addressCount()),
		}
		server := s.build()
		do(s)
		cancel()
		_ = server.Close()
		for _, p := range s.processes {
			w.net.unplug(p)
		}
		w.work.Wait()
		time.Sleep(2 * time.Minute) // a goroutine that outlasts this has leaked
		findings = w.findings
	})
	return findings
}

func bucket(perSecond, size int) *rate.Limiter {
	if perSecond == 0 {
		return rate.NewLimiter(rate.Inf, 0)
	}
	return rate.NewLimiter(rate.Limit(perSecond), size)
}

// build starts the servers, and schedules the outages.
func (s *site) build() *http.Server {
	server := &http.Server{Handler: s, ErrorLog: log.New(io.Discard, "", 0), ConnContext: withWire}
	secure := authority().server()
	if !s.http1 {
		secure.NextProtos = []string{"h2", "http/1.1"}
	}
	secure.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		if s.has(wrongCertificate) {
			other := otherAuthority().server()
			other.SessionTicketsDisabled = true
			return other, nil
		}
		return secure, nil
	}
	for _, ip := range slices.Concat(s.addresses(false), s.addresses(true), []netip.Addr{netip.MustParseAddr(privateAddress)}) {
		front := s.net.listen(ip.String(), ip.String(), 443)
		s.fronts = append(s.fronts, front)
		s.work.Go(func() { _ = server.Serve(tls.NewListener(loadBalancer{front, s}, secure)) })
	}
	if s.egress {
		address := netip.MustParseAddrPort(egressAddress)
		listener, from := s.net.listen("egress", address.Addr().String(), int(address.Port())), s.newProcess("egress", s.rtt/2)
		context.AfterFunc(s.ctx, func() { _ = listener.Close() })
		s.work.Go(func() {
			for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
				s.work.Go(func() { s.tunnel(c, from) })
			}
		})
	}
	for _, f := range s.faults {
		s.work.Go(func() {
			if s.wait(s.ctx, f.from) {
				s.apply(f, true)
				s.wait(s.ctx, f.to-f.from)
				s.apply(f, false)
			}
		})
	}
	return server
}

// apply begins or ends what a fault does to open connections.
func (s *site) apply(f fault, on bool) {
	if f.kind == clientMoves && on {
		for _, l := range s.net.of(func(l *link) bool { return l.from.name == "kuberelay" || l.from.name == "client-go" }) {
			l.Update(func() { l.muted = true })
			l.moved.Store(true)
			l.accepted.Store(false) // the load balancer's limit is for each address
		}
	}
	for _, l := range s.net.of(func(l *link) bool { return l.accepted.Load() }) {
		switch {
		case f.kind == deadBackend && on:
			l.Update(func() { l.muted = true })
		case f.kind == backendHangs && on:
			l.hangs.Store(&f)
		case f.kind == downloadStalls && on:
			l.Update(func() { l.muted = l.Flows[client].Size > largeAfter })
		case f.kind == downloadStalls:
			l.heal()
		}
	}
	for n, front := range s.fronts {
		switch {
		case f.kind == serverPaused, f.kind == networkAway:
			s.net.freeze(front, on)
		case on && (f.kind == serverAway || f.kind == connectionsReset || f.kind == addressesRetired && n < s.addressCount()):
			for _, l := range s.net.of(func(l *link) bool { return l.host == front }) {
				l.fail(syscall.ECONNRESET)
			}
		}
	}
}

// newProcess adds a process whose packets take a fixed time.
func (s *site) newProcess(name string, latency time.Duration) *process {
	p := newProcess(name, "127.0.0.1")
	if p.latency = latency; latency > nearby {
		p.rate = s.linkRate
	}
	s.processes = append(s.processes, p)
	return p
}

// during returns the fault of a kind that lasts now.
func (s *site) during(kind faultKind) (fault, bool) {
	for _, f := range s.faults {
		if f.kind == kind && f.from <= s.now() && s.now() < f.to {
			return f, true
		}
	}
	return fault{}, false
}

func (s *site) has(kind faultKind) bool {
	_, is := s.during(kind)
	return is
}

// wait sleeps for d, and reports false if ctx ended first.
func (s *site) wait(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		case <-s.ctx.Done():
		}
	}
	return ctx.Err() == nil && s.ctx.Err() == nil
}

// suffer waits for the delay of a fault that lasts now. The delay ends with the fault, so that
// nobody is served later for having asked earlier.
func (s *site) suffer(ctx context.Context, kind faultKind) bool {
	f, _ := s.during(kind)
	return s.wait(ctx, min(cmp.Or(f.delay, forever), f.to-s.now()))
}

// lookup is the name server.
func (s *site) lookup(ctx context.Context, _, name string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // two attempts of a resolver
	defer cancel()
	switch {
	case !s.wait(ctx, time.Millisecond) || !s.suffer(ctx, silentNames) || !s.suffer(ctx, slowNames):
		return nil, &net.DNSError{Err: "i/o timeout", Name: name, IsTimeout: true, IsTemporary: true, UnwrapErr: ctx.Err()}
	case s.has(failingNames):
		return nil, &net.DNSError{Err: "server misbehaving", Name: name, IsTemporary: true}
	case name != serverName, s.has(noSuchName):
		return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	all := s.addresses(s.moves > 0 && s.now() >= s.moves)
	v4, v6 := all[:s.v4:s.v4], all[s.v4:]
	if turn := int(s.now() / (7 * time.Second)); s.rotates {
		v4 = []netip.Addr{v4[turn%s.v4], v4[(turn+1)%s.v4]}
	}
	if s.ipv6 == reachable || s.ipv6 == blackHole { // RFC 6724 prefers IPv6 if there is a route
		return slices.Concat(v6, v4), nil
	}
	return slices.Concat(v4, v6), nil
}

// dialer imitates [net.Dialer] for a process: it tries the addresses of a name in turn, and those of the
// second family after 300 ms.
func (s *site) dialer(p *process) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		name, port, _ := net.SplitHostPort(address)
		if ip, err := netip.ParseAddr(name); err == nil {
			return s.connect(ctx, p, ip, port)
		}
		ips, err := s.lookup(ctx, "ip", name)
		if err != nil {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
		}
		split := slices.IndexFunc(ips, func(ip netip.Addr) bool { return ip.Is4() != ips[0].Is4() })
		if split < 0 {
			return s.connectInTurn(ctx, p, ips, port)
		}
		race, end := context.WithCancel(ctx)
		defer end()
		headStart, overtake := context.WithCancel(race)
		defer overtake()
		fallback := make(chan net.Conn, 1)
		go func() {
			s.wait(headStart, 300*time.Millisecond)
			c, err := s.connectInTurn(race, p, ips[split:], port)
			if fallback <- c; err == nil {
				end()
			}
		}()
		c, err := s.connectInTurn(race, p, ips[:split], port)
		if overtake(); err == nil {
			end()
		}
		if other := <-fallback; other != nil && err != nil {
			return other, nil
		} else if other != nil {
			_ = other.Close()
		}
		return c, err
	}
}

// connectInTurn gives each address an equal part of the remaining time, and at least 2 s.
func (s *site) connectInTurn(ctx context.Context, p *process, ips []netip.Addr, port string) (_ net.Conn, first error) {
	for n, ip := range ips {
		share := 127 * time.Second // until Linux gives up
		if deadline, ok := ctx.Deadline(); ok {
			share = max(2*time.Second, time.Until(deadline)/time.Duration(len(ips)-n))
		}
		part, cancel := context.WithTimeout(ctx, share)
		c, err := s.connect(part, p, ip, port)
		if cancel(); err == nil {
			return c, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

// connect opens a TCP connection.
func (s *site) connect(ctx context.Context, p *process, ip netip.Addr, port string) (net.Conn, error) {
	address := net.JoinHostPort(ip.String(), port)
	failed := func(err error) (net.Conn, error) {
		if errno, ok := errors.AsType[syscall.Errno](err); ok {
			err = os.NewSyscallError("connect", errno)
		}
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address)), Err: err}
	}
	if address == egressAddress {
		return s.net.dialFrom(p)(ctx, "tcp", address)
	}
	how := s.reachOf(ip)
	switch how {
	case switchedOff:
		return failed(syscall.EADDRNOTAVAIL)
	case noRoute:
		return failed(syscall.ENETUNREACH)
	case blackHole:
		s.wait(ctx, 127*time.Second)
		return failed(cmp.Or(ctx.Err(), error(syscall.ETIMEDOUT)))
	}
	if !s.suffer(ctx, networkAway) || !s.wait(ctx, p.latency) {
		return failed(cmp.Or(ctx.Err(), error(syscall.ETIMEDOUT)))
	}
	if how == refusing || s.has(serverAway) {
		s.wait(ctx, p.latency)
		return failed(syscall.ECONNREFUSED)
	}
	return s.net.dialFrom(p)(ctx, "tcp", address)
}

func (s *site) reachOf(ip netip.Addr) reach {
	retired := func(f fault) bool { return f.kind == addressesRetired && f.from <= s.now() }
	switch {
	case ip.Is6() && s.ipv6 != reachable:
		return s.ipv6
	case ip.String() == privateAddress:
		return s.private
	case slices.ContainsFunc(s.faults, retired) && slices.Contains(s.addresses(false), ip):
		return refusing
	case ip == s.addresses(false)[0]:
		return s.first
	}
	return reachable
}

// tunnel serves one connection of the egress proxy.
func (s *site) tunnel(c net.Conn, from *process) {
	defer c.Close()
	r, err := http.ReadRequest(bufio.NewReaderSize(c, 512))
	if err != nil || !s.suffer(s.ctx, slowTunnels) || c.(*conn).clientGone() {
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, 30*time.Second)
	defer cancel()
	far, err := s.dialer(from)(ctx, "tcp", r.Host)
	if err != nil {
		_, _ = io.WriteString(c, "HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n")
		return
	}
	_, _ = io.WriteString(c, "HTTP/1.1 200 Connection established\r\n\r\n")
	pass := func(to, from net.Conn) {
		_, _ = io.CopyBuffer(to, from, make([]byte, 4096))
		_ = to.Close()
	}
	s.work.Go(func() { pass(far, c) })
	pass(c, far)
}

// loadBalancer is the listener at one address. Its limits are for all addresses together.
type loadBalancer struct {
	*host
	site *site
}

// Accept implements [net.Listener].
func (b loadBalancer) Accept() (net.Conn, error) {
	s := b.site
	for {
		accepted, err := b.host.Accept()
		if err != nil {
			return nil, err
		}
		c := &balanced{conn: accepted.(*conn), site: s}
		if s.maxConnections > 0 && s.openConnections() >= s.maxConnections || !s.accepts.Allow() || s.has(deadBackend) {
			s.refused.Add(1)
			c.link.fail(syscall.ECONNRESET)
			_ = c.Close()
			continue
		}
		if c.link.accepted.Store(true); s.idleCut > 0 {
			c.link.Update(func() { c.idle = time.AfterFunc(s.idleCut, c.cutIfIdle) })
		}
		return c, nil
	}
}

// openConnections counts the connections that the load balancer has accepted. It notices the end of
// one even while the server behind it is paused.
func (s *site) openConnections() int {
	return len(s.net.of(func(l *link) bool { return l.accepted.Load() && !l.ends[server].clientGone() }))
}

// balanced is a connection that the load balancer has accepted.
type balanced struct {
	*conn
	site *site
	idle *time.Timer // nil: it is never cut
}

// cutIfIdle closes the connection. The load balancer also sees what a paused server does not read.
func (c *balanced) cutIfIdle() {
	var left time.Duration
	c.link.Update(func() {
		if held := c.link.transit[server].sent; len(held) > 0 && c.site.has(serverPaused) {
			left = held[len(held)-1].at + c.site.idleCut - c.site.now()
		}
	})
	if left > 0 {
		c.idle.Reset(left)
	} else {
		_ = c.conn.Close()
	}
}

func (c *balanced) active(n int, err error) (int, error) {
	if n > 0 && c.idle != nil {
		c.idle.Reset(c.site.idleCut)
	}
	return n, err
}

// Read implements [net.Conn].
func (c *balanced) Read(p []byte) (int, error) { return c.active(c.conn.Read(p)) }

// Write implements [net.Conn].
func (c *balanced) Write(p []byte) (int, error) { return c.active(c.conn.Write(p)) }
