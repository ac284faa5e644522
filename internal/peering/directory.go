package peering

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// directory tracks the installation's hosts: which are alive, where clients reach them, and which an operator has
// removed. Requests read it, so it has no lock.
type directory struct {
	gossip *gossip.Mesh
	name   string // this host's
	log    *zap.Logger
	store  *decision.Store // remembers the peers for the next start
	event  func(admin.Event)

	services atomic.Pointer[map[string]string] // this host's URLs, by listener
	removals atomic.Pointer[[]gossip.Decision] // those in effect, the latest first

	// Only gossip's hooks change these, and the hooks run one at a time.
	live   atomic.Pointer[livePeers] // never nil
	states map[string]string         // each peer's last reported state, such as admin.PeerAlive
}

// livePeers is immutable.
type livePeers struct {
	peers   []gossip.Peer
	changed chan struct{} // closed when other livePeers replace these
}

func newDirectory(g *gossip.Mesh, name string, o Options) *directory {
	d := &directory{gossip: g, name: name, log: o.Log, store: o.Decisions, event: o.Event, states: make(map[string]string)}
	d.live.Store(&livePeers{changed: make(chan struct{})})
	return d
}

// Name returns this host's name among its peers, or "" without gossip.
func (d *directory) Name() string {
	if d == nil {
		return ""
	}
	return d.name
}

// SetServices tells the peers where clients reach this host: a URL for each listener's name.
func (d *directory) SetServices(services map[string]string) {
	if d == nil {
		return
	}
	d.services.Store(&services)
	if err := d.gossip.Advertise(services); err != nil {
		d.log.Warn("cannot advertise some listeners to peers", zap.Error(err))
	}
}

// Peers returns the live peers, sorted by name. It includes peers that are about to leave, but not removed
// peers. The caller must not modify the slice. Load and LastHeard are not kept current. The channel is
// closed when the peers or their [Mesh.Observations] may have changed. Peers takes no lock.
func (d *directory) Peers() (peers []gossip.Peer, changed <-chan struct{}) {
	if d == nil {
		return nil, nil
	}
	live := d.live.Load()
	return live.peers, live.changed
}

// Relays returns the peers that can relay to the upstream whose [gossip.UpstreamID] is key, sorted by name.
// Such a peer has a relay, is not leaving, and reaches the upstream directly. One that sees it as MISCONFIGURED counts
// only on request.
func (d *directory) Relays(key string, alsoMisconfigured bool) []gossip.Peer {
	if d == nil {
		return nil
	}
	peers, _ := d.Peers()
	reaches := make(map[string]bool)
	for _, o := range d.gossip.Observations(key) {
		state := o.Direct()
		reaches[o.Node] = state.Up() || (alsoMisconfigured && state == gossip.StateMisconfigured)
	}
	return slices.DeleteFunc(slices.Clone(peers), func(p gossip.Peer) bool {
		return p.RelayAddress == "" || p.Leaving || !reaches[p.Name]
	})
}

// Serving returns the hosts that serve the named listener: the live peers that are not leaving, and
// this host if own, its URL, is not empty. Removed hosts are left out. It also works without gossip.
func (d *directory) Serving(listener, own string) hosts.List {
	all := []hosts.Host{}
	if own != "" && !d.IsRemoved() {
		all = append(all, hosts.Host{Name: d.Name(), URL: own})
	}
	peers, _ := d.Peers()
	for _, p := range peers {
		if u, err := hosts.ParseURL(p.Services[listener]); err == nil && !p.Leaving {
			all = append(all, hosts.Host{Name: p.Name, URL: u.String()})
		}
	}
	slices.SortFunc(all, func(a, b hosts.Host) int { return strings.Compare(a.Name, b.Name) })
	return hosts.List{Hosts: all[:min(len(all), hosts.Max)]}
}

// onPeer records and reports that a peer has joined, left, failed, come back or been removed.
func (d *directory) onPeer(p gossip.Peer) {
	peers := slices.DeleteFunc(slices.Clone(d.live.Load().peers), func(other gossip.Peer) bool { return other.Name == p.Name })
	if p.State == gossip.PeerAlive && !p.Removed {
		peers = append(peers, p)
		slices.SortFunc(peers, func(a, b gossip.Peer) int { return strings.Compare(a.Name, b.Name) })
	}
	d.publish(peers)
	d.store.RememberPeers(d.gossip.KnownPeers())
	state := stateOf(p)
	if d.states[p.Name] == state {
		return
	}
	listed := make(map[string]bool)
	for _, peer := range d.gossip.Snapshot().Peers {
		listed[peer.Name] = true
	}
	maps.DeleteFunc(d.states, func(name, _ string) bool { return !listed[name] })
	d.states[p.Name] = state
	verb := "is"
	if state == admin.PeerLeft {
		verb = "has"
	}
	d.event(admin.Event{Kind: admin.EventPeer, Text: fmt.Sprintf("peer %s (%s) %s %s", p.Name, p.Address, verb, state)})
}

func (d *directory) publish(peers []gossip.Peer) {
	close(d.live.Swap(&livePeers{peers, make(chan struct{})}).changed)
}
