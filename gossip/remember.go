package gossip

import (
	"maps"
	"net/netip"
	"time"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

// keepHosts is how long a peer that advertises an address for clients is remembered after it has gone. Such a peer
// is expected back unless an operator removes it.
const keepHosts = 14 * 24 * time.Hour

// KnownPeer is the persisted form of a peer that advertises an address for clients.
type KnownPeer struct {
	Name string `json:"name"`
	// Address is the peer's advertised gossip address.
	Address string `json:"address"`
	// Services are the URLs at which clients reach the peer, by the name of the listener.
	Services map[string]string `json:"services"`
	// Gone is when the peer failed or left; zero if it is alive.
	Gone time.Time `json:"gone,omitzero"`
}

// Equal reports whether all fields are equal.
func (p KnownPeer) Equal(other KnownPeer) bool {
	return p.Name == other.Name && p.Address == other.Address && maps.Equal(p.Services, other.Services) &&
		p.Gone.Equal(other.Gone)
}

// KnownPeers returns the peers that advertise an address for clients and were not removed, sorted by name.
func (m *Mesh) KnownPeers() (known []KnownPeer) {
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	for _, p := range m.known.peers(time.Now()) {
		if len(p.Services) == 0 || p.Removed {
			continue
		}
		one := KnownPeer{Name: p.Name, Address: p.Address, Services: p.Services}
		if p.State != PeerAlive {
			one.Gone = m.known.peerTable.peers[p.Name].since.UTC()
		}
		known = append(known, one)
	}
	return known
}

// Remember restores the result of an earlier [Mesh.KnownPeers]. Each of these peers counts as
// failed, and the node looks for it until it is found. Invalid entries are ignored.
func (m *Mesh) Remember(known []KnownPeer) {
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	table := m.known.peerTable
	now := time.Now()
	for _, k := range known {
		address, err := netip.ParseAddrPort(k.Address)
		if err != nil || wire.CheckName(k.Name) != nil || k.Name == m.name || table.peers[k.Name] != nil {
			continue
		}
		p := &peer{name: k.Name, address: address, state: PeerFailed, since: k.Gone, heard: k.Gone, services: k.Services}
		if k.Gone.IsZero() {
			p.since = now
		}
		table.peers[k.Name] = p
	}
}

// servicesOf returns the services of a peer. If its facts have expired, these are the last known
// ones.
func (s *meshState) servicesOf(p *peer) map[string]string {
	if len(s.replica.Facts(p.name)) == 0 {
		return p.services
	}
	return s.services(p.name)
}
