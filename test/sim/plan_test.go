//go:build slow

package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// serverName is the only server that the kubeconfig of a plan names.
const serverName = "api.simulated.test"

// plan describes a cluster behind an ordinary bad network, and what a client does there. All
// faults depend on the time alone, so that two copies of the world treat their clients alike.
type plan struct {
	seed    uint64
	command string        // how kuberelay runs: proxy, run, serve or passthrough
	rtt     time.Duration // to the cluster

	// The name and its addresses.
	v4, v6  int           // how many addresses of each family the name has
	ipv6    reach         // what happens to every connection over IPv6
	first   reach         // what happens to connections to the first IPv4 address
	rotates bool          // each answer has only two of the IPv4 addresses
	moves   time.Duration // when the name gets other addresses; 0: never

	// What is between the client and the API server.
	egress         bool          // an egress proxy, which resolves the name
	idleCut        time.Duration // the load balancer closes connections that are idle for so long
	maxConnections int           // it resets further connections
	connectionRate int           // it admits so many new connections a second
	requestRate    int           // the gateway answers further requests in a second with 429
	http1          bool          // the gateway does not speak HTTP/2
	health         string        // what the gateway does to health paths: a key of healthAnswers, or ""
	linkRate       int           // bytes a second towards the client, for each connection; 0: no limit

	// The API server.
	secondToken string // the credential of a second client, if there is one
	fewRights   bool   // the user may use only what the client asks for
	private     reach  // discovery lists other addresses, to which this happens; reachable: it lists the name's

	faults []fault
	calls  []call
	events []time.Duration // when an object is created
}

// reach is what happens to an attempt to connect.
type reach string

const (
	reachable   reach = ""
	refusing    reach = "refused"
	blackHole   reach = "unanswered"
	noRoute     reach = "without a route"
	switchedOff reach = "switched off"
	overVPN     reach = "made over a VPN"
)

// faultKind is what is wrong for a time.
type faultKind string

const (
	slowNames         faultKind = "lookups are slow"
	failingNames      faultKind = "lookups fail"
	silentNames       faultKind = "lookups time out"
	slowTunnels       faultKind = "tunnels are slow"
	failingAuthorizer faultKind = "the authorizer fails"
	silentAuthorizer  faultKind = "the authorizer times out"
	slowAnswers       faultKind = "the server is slow"
	allThrottled      faultKind = "the gateway answers 429"
	serverAway        faultKind = "the server refuses connections"
	serverPaused      faultKind = "the server is paused"
	networkAway       faultKind = "no packet arrives"
	connectionsReset  faultKind = "all connections are reset"
	addressesRetired  faultKind = "the former addresses are retired"
	clientMoves       faultKind = "the client gets another address"
	noSuchName        faultKind = "the name does not exist"
	wrongCertificate  faultKind = "the certificate is another authority's"
	failingPlugin     faultKind = "the credential plugin fails"
	downloadStalls    faultKind = "connections with unacknowledged data are in TCP's backoff"
	backendHangs      faultKind = "the backend of the open connections responds only to pings"
)

// forever is the end of a fault that does not end.
const forever = time.Hour

// fault is something that is wrong from one time to another.
type fault struct {
	kind     faultKind
	from, to time.Duration
	delay    time.Duration // for what is slow
}

func (f fault) String() string {
	text := string(f.kind)
	if f.delay > 0 {
		text += fmt.Sprintf(" (%v)", f.delay)
	}
	switch f.to {
	case forever:
		return "always: " + text
	case f.from:
		return fmt.Sprintf("at %v: %s", f.from, text)
	}
	return fmt.Sprintf("%v to %v: %s", f.from, f.to, text)
}

// callKind is what a client asks for.
type callKind string

const (
	readCall  callKind = "read"
	listCall  callKind = "list"
	pageCall  callKind = "list with kubectl's limit"
	writeCall callKind = "write"
	watchCall callKind = "watch"
	logCall   callKind = "log"
)

// call is one request of the client.
type call struct {
	kind  callKind
	at    time.Duration
	work  time.Duration   // how long the API server takes
	burst int             // how many calls begin together
	until time.Duration   // how long a stream is followed
	lines []time.Duration // when the lines of a log are written

	second  bool          // the second client makes the call
	size    int           // the bytes of a download: a large response, or a watch's initial events
	unread  time.Duration // how long the client waits before it reads the body
	timeout time.Duration // when the client gives up; 0: after two minutes
}

func (c call) isStream() bool { return c.kind == watchCall || c.kind == logCall }

func (c call) String() string {
	text := fmt.Sprintf("the %s at %v", c.kind, c.at)
	if c.burst > 1 {
		text += fmt.Sprintf(" (one of %d)", c.burst)
	}
	if c.second {
		text += " of the second client"
	}
	if c.size > 0 {
		text += fmt.Sprintf(" (%d bytes, read after %v)", c.size, c.unread)
	}
	if c.work >= time.Second {
		text += fmt.Sprintf(" (%v of work)", c.work)
	}
	return text
}

// dice draws the parts of a plan.
type dice struct{ *rand.Rand }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

// seconds draws a time between two numbers of seconds, in whole milliseconds.
func (d dice) seconds(least, most float64) time.Duration {
	return time.Duration((least+d.Float64()*(most-least))*1000) * time.Millisecond
}

func anyOf[T any](d dice, choices ...T) T { return choices[d.IntN(len(choices))] }

// planLength is the time in which calls and faults begin.
const planLength = 240 * time.Second

// planOf draws the plan of a seed.
func planOf(seed uint64) *plan {
	d := dice{rand.New(rand.NewPCG(seed, 2<<32))}
	p := &plan{
		seed: seed, command: anyOf(d, "proxy", "proxy", "proxy", "proxy", "run", "serve", "passthrough"),
		rtt:       time.Duration(anyOf(d, 2, 10, 30, 100)) * time.Millisecond,
		fewRights: d.oneIn(3), private: anyOf(d, reachable, reachable, refusing, blackHole),
	}
	p.drawName(d)
	p.drawPath(d)
	p.drawFaults(d)
	p.drawCalls(d)
	p.drawSlowAnswers(d)
	p.drawMove(d)
	if p.maxConnections > 0 { // it leaves room for probes, and for a connection for each stream
		p.maxConnections += 2*p.addressCount() + len(slices.DeleteFunc(slices.Clone(p.calls), func(c call) bool { return !c.isStream() }))
	}
	return p
}

func (p *plan) drawName(d dice) {
	p.v4 = anyOf(d, 1, 1, 1, 2, 2, 3, 8)
	if d.oneIn(3) {
		p.v6, p.ipv6 = min(p.v4, 2), anyOf(d, reachable, switchedOff, switchedOff, noRoute, blackHole)
	}
	if p.v4 > 1 && d.oneIn(5) {
		p.first = anyOf(d, refusing, blackHole)
	}
	p.rotates = p.v4 > 2 && d.oneIn(3)
	if d.oneIn(5) {
		p.moves = d.seconds(5, 120)
		retired := p.moves + d.seconds(60, 100)
		p.faults = append(p.faults, fault{kind: addressesRetired, from: retired, to: retired})
	}
}

func (p *plan) drawPath(d dice) {
	if p.egress = d.oneIn(4); p.egress && p.first == blackHole {
		p.first = refusing // to the client, that would only be another slow tunnel
	}
	if d.oneIn(3) {
		p.idleCut = time.Duration(anyOf(d, 35, 50, 60, 120)) * time.Second
	}
	switch d.IntN(8) {
	case 0:
		p.maxConnections = 6 + d.IntN(10)
	case 1:
		p.connectionRate = 5 + p.addressCount()
	case 2:
		p.requestRate = 5 + p.addressCount()/2
	case 3:
		// Behind a slow egress proxy, the comparison would depend on which connection pool is luckier.
		p.http1 = !p.egress
	}
	if d.oneIn(3) {
		p.health = anyOf(d, "401", "403", "404", "503", "a redirect", "a page", "ok", "no answer", "a closed connection")
	}
	if p.requestRate > 0 && p.health != "" { // a failing probe has two requests, and may come twice a second
		p.requestRate += 4 * p.addressCount()
	}
}

func (p *plan) drawFaults(d dice) {
	lasting := []faultKind{slowNames, failingAuthorizer}
	passing := []faultKind{
		slowNames, failingNames, silentNames, failingAuthorizer, silentAuthorizer,
		slowAnswers, allThrottled, serverAway, serverAway, serverPaused, networkAway, connectionsReset,
	}
	if p.egress {
		lasting, passing = []faultKind{slowTunnels}, append(passing, slowTunnels, slowTunnels)
	}
	add := func(f fault) {
		switch f.kind {
		case slowNames, slowTunnels:
			f.delay = d.seconds(1.5, 8)
		case slowAnswers:
			f.delay = d.seconds(1, 6)
		}
		p.faults = append(p.faults, f)
	}
	if d.oneIn(4) || p.egress && d.oneIn(3) {
		add(fault{kind: anyOf(d, lasting...), to: forever})
	}
	for range d.IntN(5) {
		f := fault{kind: anyOf(d, passing...), from: d.seconds(0, planLength.Seconds()-40)}
		switch f.kind {
		case connectionsReset:
			f.to = f.from
		case serverAway, serverPaused, networkAway, allThrottled, slowAnswers:
			f.to = f.from + d.seconds(1, 40)
		default:
			f.to = f.from + d.seconds(10, 120)
		}
		// Outages do not overlap: the end of one would end the other.
		if !f.isOutage() || !slices.ContainsFunc(p.faults, func(g fault) bool { return g.isOutage() && g.overlaps(f.from-time.Second, f.to+time.Second) }) {
			add(f)
		}
	}
	slices.SortStableFunc(p.faults, func(a, b fault) int { return cmp.Compare(a.from, b.from) })
}

func (f fault) isOutage() bool {
	return f.kind == serverAway || f.kind == serverPaused || f.kind == networkAway
}

func (f fault) overlaps(from, to time.Duration) bool { return f.from <= to && from <= f.to }

// drawCalls spreads calls over the time, with some long gaps, and aims further ones at the faults.
func (p *plan) drawCalls(d dice) {
	var times []time.Duration
	for at := anyOf(d, 0, d.seconds(0, 5)); at < planLength; {
		times = append(times, at)
		at += anyOf(d, d.seconds(0.3, 2), d.seconds(0.3, 2), d.seconds(1, 5), d.seconds(1, 5), d.seconds(5, 25), anyOf(d, d.seconds(5, 25), d.seconds(40, 130)))
	}
	for _, f := range p.faults {
		if f.to != forever {
			times = append(times, d.seconds(f.from.Seconds(), f.to.Seconds()), f.to+d.seconds(0.01, 1), f.to+d.seconds(1, 10))
		}
	}
	slices.Sort(times)
	streams, nextBurst := anyOf(d, 0, 2, 4), time.Duration(0)
	for _, at := range times {
		c := call{kind: anyOf(d, readCall, readCall, listCall, writeCall, writeCall), at: at, work: d.seconds(0.001, 0.03), burst: 1}
		switch {
		case streams > 0 && d.oneIn(5):
			streams--
			c.kind, c.until = anyOf(d, watchCall, logCall), at+d.seconds(20, 200)
			// Half of the logs are quiet from their beginning.
			for line := anyOf(d, at-time.Second, at+d.seconds(35, 70)); c.kind == logCall && line < c.until; line += anyOf(d, d.seconds(0.1, 5), d.seconds(30, 130)) {
				c.lines = append(c.lines, line)
			}
		case at >= nextBurst && d.oneIn(8):
			c.burst, nextBurst = 5+d.IntN(36), at+30*time.Second
			if p.requestRate > 0 {
				c.burst = 8
			}
		case d.oneIn(15):
			c.work = d.seconds(1, 20)
		}
		p.calls = append(p.calls, slices.Repeat([]call{c}, c.burst)...)
	}
	for at := d.seconds(0, 20); at < 2*planLength; at += anyOf(d, d.seconds(0.1, 10), d.seconds(0.1, 10), d.seconds(30, 130)) {
		p.events = append(p.events, at)
	}
}

// drawSlowAnswers makes some answers take longer than the load balancer lets a connection be idle.
// An API server ends a request after 60 s.
func (p *plan) drawSlowAnswers(d dice) {
	for n, c := range p.calls {
		if p.idleCut > 0 && p.idleCut < time.Minute && !c.isStream() && c.burst == 1 && d.oneIn(8) {
			p.calls[n].work = p.idleCut + d.seconds(1, 4)
		}
	}
}

// drawMove may give the client another address, shortly before the call that ends its longest break.
func (p *plan) drawMove(d dice) {
	var longest, end time.Duration
	for n, c := range p.calls[1:] {
		if gap := c.at - p.calls[n].at; gap > longest {
			longest, end = gap, c.at
		}
	}
	if at := end - d.seconds(1, 10); at > 0 && d.oneIn(3) {
		p.faults = append(p.faults, fault{kind: clientMoves, from: at, to: at})
	}
}

func (p *plan) addressCount() int { return p.v4 + p.v6 }

// addresses are those of the name, before or after it has moved.
func (p *plan) addresses(moved bool) (all []netip.Addr) {
	var subnet byte
	if moved {
		subnet = 1
	}
	for n := range byte(p.v4) {
		all = append(all, netip.AddrFrom4([4]byte{10, 2, subnet, n + 1}))
	}
	for n := range byte(p.v6) {
		all = append(all, netip.AddrFrom16([16]byte{0: 0xfd, 13: subnet, 15: n + 1}))
	}
	return all
}

// String describes the world in a few lines.
func (p *plan) String() string {
	parts := []string{fmt.Sprintf("kuberelay %s, %v from a name with %d IPv4 and %d IPv6 addresses", p.command, p.rtt, p.v4, p.v6)}
	add := func(is bool, text string) {
		if is {
			parts = append(parts, text)
		}
	}
	add(p.ipv6 != reachable, "IPv6 is "+string(p.ipv6))
	add(p.first != reachable, "connections to the first address are "+string(p.first))
	add(p.rotates, "lookups show two addresses in turn")
	add(p.moves > 0, fmt.Sprintf("the name moves at %v", p.moves))
	add(p.egress, "an egress proxy")
	add(p.idleCut > 0, fmt.Sprintf("idle connections are cut after %v", p.idleCut))
	add(p.maxConnections > 0, fmt.Sprintf("at most %d connections", p.maxConnections))
	add(p.connectionRate > 0, fmt.Sprintf("%d new connections a second", p.connectionRate))
	add(p.requestRate > 0, fmt.Sprintf("%d requests a second", p.requestRate))
	add(p.linkRate > 0, fmt.Sprintf("%d bytes a second", p.linkRate))
	add(p.secondToken == refusedToken, "the second client's credential is refused")
	add(p.http1, "only HTTP/1.1")
	add(p.health != "", "health paths get "+p.health)
	add(p.fewRights, "a user with few rights")
	add(p.private != reachable && !p.fewRights, "connections to discovered addresses are "+string(p.private))
	lines := []string{strings.Join(parts, "; ")}
	for _, f := range p.faults {
		lines = append(lines, f.String())
	}
	for _, c := range p.calls {
		if c.size > 0 {
			lines = append(lines, c.String())
		}
	}
	return "\t" + strings.Join(lines, "\n\t")
}
