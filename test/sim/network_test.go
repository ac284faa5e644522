//go:build slow

package sim

import (
	"context"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// network connects hosts by their addresses.
type network struct {
	*world
	rough    atomic.Bool // connections may break
	punctual bool        // no packet has to be sent again
	// distance returns the time that is added to each packet of a link. It may be nil.
	distance func(l *link) time.Duration

	mu        sync.Mutex
	hosts     map[string]*host     // guarded by mu; by address
	links     []*link              // guarded by mu; those that are not over
	cuts      map[[2]string]bool   // guarded by mu; the pairs of sender and receiver whose packets are lost
	endpoints map[string]*endpoint // guarded by mu; where relays gossip, by address
}

// process is what opens connections.
type process struct {
	name    string // of its host
	address net.Addr
	relay   bool
	number  int // of the relay
	// ofOtherCluster is set for a host that serves the second cluster.
	ofOtherCluster bool
	gone           atomic.Bool
	// latency is how long each packet of its connections takes; 0: that is drawn for each.
	latency time.Duration
	// rate is how many bytes a second each of its connections receives, as with fair queueing; 0: no limit.
	rate int
	// disturbed is when one of its connections last broke, or held something back.
	disturbed atomic.Int64
}

func newProcess(name, ip string) *process {
	return &process{name: name, address: &net.TCPAddr{IP: net.ParseIP(ip), Port: 40000}}
}

// undisturbed reports whether all that the process and its servers have sent each other since a
// time has arrived. If not, the process cannot know what a server has done.
func (p *process) undisturbed(since time.Duration) bool {
	return time.Duration(p.disturbed.Load()) < since
}

// host is one address, with a process that listens there.
type host struct {
	*testnet.Listener
	net     *network
	name    string
	address *net.TCPAddr

	// Guarded by net.mu.
	down   bool // connections are refused
	frozen bool // the process stands still; its kernel does not
}

func newNetwork(w *world) *network {
	return &network{world: w, hosts: map[string]*host{}, cuts: map[[2]string]bool{}, endpoints: map[string]*endpoint{}}
}

// listen adds an address, or replaces what was there.
func (n *network) listen(name, ip string, port int) *host {
	h := &host{net: n, name: name, address: &net.TCPAddr{IP: net.ParseIP(ip), Port: port}}
	h.Listener = testnet.NewListener(h.address, func(c net.Conn) {
		c.(*conn).link.fail(syscall.ECONNRESET)
		_ = c.Close()
	})
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts[h.address.String()] = h
	return h
}

// assign gives an address to a host, or with nil to none. The connections to the host that had
// the address are reset.
func (n *network) assign(address *net.TCPAddr, h *host) {
	n.mu.Lock()
	was := n.hosts[address.String()]
	n.hosts[address.String()] = h
	n.mu.Unlock()
	for _, l := range n.of(func(l *link) bool { return l.host == was && was != h }) {
		l.fail(syscall.ECONNRESET)
	}
}

// Duplicate lets the daemon use the host as an inherited listener.
func (h *host) Duplicate() (net.Listener, error) { return h, nil }

// dialFrom returns the dial func of a process.
func (n *network) dialFrom(p *process) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		failed := func(err error) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Source: p.address, Err: err}
		}
		for wait := n.delayAt(p, "dial "+p.name+address); ; wait = time.Second { // as a kernel retransmits its SYN
			select {
			case <-time.After(wait):
			case <-ctx.Done():
				return failed(ctx.Err())
			}
			n.mu.Lock()
			h := n.hosts[address]
			switch {
			case p.gone.Load():
				n.mu.Unlock()
				return failed(os.NewSyscallError("connect", syscall.ENETUNREACH))
			case h != nil && (n.cuts[[2]string{p.name, h.name}] || n.cuts[[2]string{h.name, p.name}]):
				n.mu.Unlock()
				continue
			case h == nil || h.down:
				n.mu.Unlock()
				return failed(os.NewSyscallError("connect", syscall.ECONNREFUSED))
			}
			l := newLink(n, p, h)
			if !h.Offer(l.ends[server]) {
				n.mu.Unlock()
				return failed(os.NewSyscallError("connect", syscall.ECONNREFUSED))
			}
			n.links = append(n.links, l)
			n.mu.Unlock()
			return l.ends[client], nil
		}
	}
}

// delay is how long a packet takes.
func (n *network) delay(what string) time.Duration {
	d := 100*time.Microsecond + time.Duration(n.draw("delay "+what)*float64(time.Millisecond))
	if !n.punctual && n.draw("late "+what) < 0.01 {
		d += time.Duration(n.draw("how late "+what) * float64(300*time.Millisecond)) // it was sent again
	}
	return d
}

// delayAt is how long a packet of a process's connection takes.
func (n *network) delayAt(p *process, what string) time.Duration {
	if p.latency > 0 {
		return p.latency
	}
	return n.delay(what)
}

// of lists the links for which a func returns true.
func (n *network) of(is func(l *link) bool) []*link {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(n.links), func(l *link) bool { return !is(l) })
}

// freeze stops a host's process, or lets it go on.
func (n *network) freeze(h *host, frozen bool) {
	n.mu.Lock()
	h.frozen = frozen
	n.mu.Unlock()
	if frozen {
		return
	}
	for _, l := range n.of(func(l *link) bool { return l.host == h }) {
		l.release()
	}
}

// crash ends a host's process, or starts it again.
func (n *network) crash(h *host, down bool) {
	n.mu.Lock()
	h.down = down
	n.mu.Unlock()
	if !down {
		return
	}
	for _, l := range n.of(func(l *link) bool { return l.host == h }) {
		l.fail(syscall.ECONNRESET)
	}
}

// unplug disconnects a process and its listeners from the network.
func (n *network) unplug(p *process, listeners ...*host) {
	p.gone.Store(true)
	for _, h := range listeners {
		n.crash(h, true)
	}
	for _, l := range n.of(func(l *link) bool { return l.from == p }) {
		l.fail(syscall.ECONNRESET)
	}
}

// cut loses everything that one host sends to another, or lets it arrive again.
func (n *network) cut(from, to string, on bool) {
	n.mu.Lock()
	n.cuts[[2]string{from, to}] = on
	n.mu.Unlock()
	if on {
		return
	}
	for _, l := range n.of(func(l *link) bool {
		return l.from.name == from && l.host.name == to || l.from.name == to && l.host.name == from
	}) {
		l.heal()
	}
}

func (n *network) isCut(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cuts[[2]string{from, to}]
}

// calm ends all faults of the network: what was held back arrives.
func (n *network) calm() {
	n.rough.Store(false)
	n.mu.Lock()
	clear(n.cuts)
	n.mu.Unlock()
	for _, l := range n.of(func(*link) bool { return true }) {
		l.heal()
	}
}

func (n *network) forget(l *link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links = slices.DeleteFunc(n.links, func(other *link) bool { return other == l })
}

// standsStill reports whether a host's process is frozen.
func (n *network) standsStill(h *host) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return h.frozen
}

// open lists the connections that relays have opened and not closed.
func (n *network) open() (names []string) {
	for _, l := range n.of(func(l *link) bool { return l.from.relay }) {
		if !l.isClosed(client) {
			names = append(names, l.name)
		}
	}
	return names
}
