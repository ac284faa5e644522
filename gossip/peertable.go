package gossip

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/kuberelay/kuberelay/gossip/join"
)

// peerTable holds the peers of this node. meshState.mu guards it.
type peerTable struct {
	self         string
	peers        map[string]*peer
	alive        atomic.Int64 // number of live peers; the outbox reads it without meshState.mu
	lost         int          // how often a peer has failed or left
	nameConflict nameConflict // another node with this node's name
	// conflicts is when a conflict of names was last logged, by name.
	conflicts map[string]time.Time
}

// peer is what this node itself knows about a peer. What the peer publishes about
// itself is in the replica.
type peer struct {
	name         string
	address      netip.AddrPort
	state        PeerState
	since        time.Time
	heard        time.Time
	udp          string
	udpSince     time.Time // when udp was last checked
	nameConflict nameConflict
	otherKey     time.Time         // when a message from its address last could not be decrypted
	clockOffset  time.Duration     // see [Peer]
	services     map[string]string // as of when the peer was last alive
	reports      reports
}

// node returns the peer as a recipient for memberlist's send methods.
func (p *peer) node() *memberlist.Node {
	return &memberlist.Node{Name: p.name, Addr: p.address.Addr().AsSlice(), Port: p.address.Port()}
}

// nameConflict is another node with the same name.
type nameConflict struct {
	address  string
	existing string // the address of the node that had the name first
	seen     time.Time
	reported bool
}

// nameConflictTTL is how long a conflict of names is shown after it was last seen.
const nameConflictTTL = 10 * time.Minute

// recent returns the other node's address, or "" if that node was last seen too long ago.
func (r nameConflict) recent(now time.Time) string {
	if now.Sub(r.seen) >= nameConflictTTL {
		return ""
	}
	return r.address
}

func newPeerTable(self string) *peerTable {
	return &peerTable{self: self, peers: map[string]*peer{}, conflicts: map[string]time.Time{}}
}

// join notes that a peer is alive, and reports whether it is the only one.
func (r *peerTable) join(n *memberlist.Node, now time.Time) (p *peer, only bool) {
	p = r.peers[n.Name]
	if p == nil {
		p = &peer{name: n.Name}
		r.peers[n.Name] = p
	}
	if p.state != PeerAlive {
		only = r.alive.Add(1) == 1
	}
	ip, _ := netip.AddrFromSlice(n.Addr)
	p.address = netip.AddrPortFrom(ip.Unmap(), n.Port)
	if p.nameConflict.address == p.address.String() { // the other node has replaced this peer
		p.nameConflict = nameConflict{}
	}
	p.state = PeerAlive
	p.since = now
	p.heard = now
	p.udp = UDPUnknown
	p.udpSince = now
	p.otherKey = time.Time{}
	p.clockOffset = 0
	return p, only
}

// leave records that a peer is gone, and returns the peer. It returns nil if the peer was not known
// to be alive.
func (r *peerTable) leave(name string, state PeerState, now time.Time) *peer {
	p := r.peers[name]
	if p == nil || p.state != PeerAlive {
		return nil
	}
	p.state = state
	p.since = now
	r.alive.Add(-1)
	r.lost++
	return p
}

// present reports whether a node is alive: a peer, or this one.
func (r *peerTable) present(node string) bool {
	if node == r.self {
		return true
	}
	p := r.peers[node]
	return p != nil && p.state == PeerAlive
}

// presence reports whether a node is alive and, if not, when it failed or left.
func (r *peerTable) presence(node string) (gone time.Time, alive bool) {
	if r.present(node) {
		return time.Time{}, true
	}
	if p := r.peers[node]; p != nil {
		return p.since, false
	}
	return time.Time{}, false
}

// living returns copies of the live peers, sorted by name.
func (r *peerTable) living() []peer {
	var living []peer
	for _, p := range r.peers {
		if p.state == PeerAlive {
			living = append(living, *p)
		}
	}
	slices.SortFunc(living, func(a, b peer) int { return strings.Compare(a.name, b.name) })
	return living
}

// addresses returns the addresses of live peers, and the last ones of failed peers.
func (r *peerTable) addresses() join.Peers {
	all := join.Peers{Lost: r.lost}
	for _, p := range r.peers {
		switch p.state {
		case PeerAlive:
			all.Alive = append(all.Alive, p.address)
		case PeerFailed:
			all.Failed = append(all.Failed, p.address)
			if successor, err := netip.ParseAddrPort(p.nameConflict.address); err == nil {
				all.Failed = append(all.Failed, successor)
			}
		case PeerLeft:
		}
	}
	return all
}

// logConflict reports whether a conflict about that name is to be logged now.
func (r *peerTable) logConflict(name string, now time.Time) bool {
	if last, ok := r.conflicts[name]; ok && now.Sub(last) < conflictLogEvery {
		return false
	}
	r.conflicts[name] = now
	return true
}

const conflictLogEvery = time.Minute

// expire forgets peers that have been gone for the given duration. A peer that advertised an address for
// clients is kept for at least [keepHosts].
func (r *peerTable) expire(now time.Time, after time.Duration) {
	maps.DeleteFunc(r.peers, func(_ string, p *peer) bool {
		gone := now.Sub(p.since)
		return p.state != PeerAlive && gone >= after && (len(p.services) == 0 || gone >= keepHosts)
	})
	maps.DeleteFunc(r.conflicts, func(_ string, last time.Time) bool { return now.Sub(last) >= conflictLogEvery })
}
