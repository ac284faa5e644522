package gossip

import (
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/gossip/join"
	"github.com/kuberelay/kuberelay/gossip/transport"
)

// expectedPeers knows which peers should be in the mesh, and why some of them are not. The caller
// of a method holds known.mu.
type expectedPeers struct {
	known   *meshState
	allowed *transport.AllowList
	search  *join.Search
	names   atomic.Pointer[map[string]string] // see [Config.PeerNames]

	listed atomic.Pointer[listedPeers]
	own    *atomic.Pointer[transport.Addresses] // see [endpoint.addresses]
}

// listedPeers are the configured peers, without the entries that spell this node's configured address.
type listedPeers struct {
	addresses []netip.AddrPort // the IP addresses
	lookups   []string         // the other entries
}

// configure applies the configured peers. It needs no lock.
func (e *expectedPeers) configure(c Config) {
	var listed listedPeers
	for _, seed := range c.seeds() {
		entry := seed.String()
		if entry == c.BindAddress || entry == c.AdvertiseAddress {
			continue
		}
		host, port, _ := transport.SplitHostPort(entry) // only entries that are no address can fail
		if ip, err := netip.ParseAddr(host); err == nil {
			listed.addresses = append(listed.addresses, netip.AddrPortFrom(ip.Unmap(), port))
		} else {
			listed.lookups = append(listed.lookups, entry)
		}
	}
	e.listed.Store(&listed)
	e.names.Store(&c.PeerNames)
}

// vacant reports whether an address is that of a configured peer, and no live peer has it. The search notices
// that only in its next round.
func (e *expectedPeers) vacant(address string) bool {
	is := func(listed netip.AddrPort) bool { return listed.String() == address }
	if slices.ContainsFunc(e.known.peerTable.addresses().Alive, is) {
		return false
	}
	for _, addresses := range e.search.Resolved() {
		if slices.ContainsFunc(addresses, is) {
			return true
		}
	}
	return slices.ContainsFunc(e.listed.Load().addresses, is)
}

// disallowed returns the addresses of configured peers that are outside allowedCIDRs, which the search skips. Those of
// a name count only if it leads to no other node, because they may be further addresses of that node.
func (e *expectedPeers) disallowed() (addresses []string) {
	own := e.own.Load()
	if own == nil {
		return nil
	}
	usable := func(address netip.AddrPort) bool { return e.allowed.Allows(address.Addr()) || own.Include(address) }
	for _, address := range e.listed.Load().addresses {
		if !usable(address) {
			addresses = append(addresses, address.String())
		}
	}
	leadsToNode := func(address netip.AddrPort) bool {
		ownName := address.Addr().IsLoopback() && !own.Advertise.Addr().IsLoopback() // as in Debian's /etc/hosts
		return usable(address) || ownName
	}
	for entry, resolved := range e.search.Resolved() {
		if e.namesNode(entry) || slices.ContainsFunc(resolved, leadsToNode) {
			continue
		}
		for _, address := range resolved {
			addresses = append(addresses, address.String())
		}
	}
	return addresses
}

// missing returns the addresses at which a peer is expected and has not been found.
func (e *expectedPeers) missing() []string {
	return e.stillExpected(slices.Concat(e.search.Missing(), e.disallowed()))
}

// stillExpected sorts addresses, and leaves out those whose node was removed or is known at another address.
func (e *expectedPeers) stillExpected(addresses []string) []string {
	slices.Sort(addresses)
	return slices.DeleteFunc(slices.Compact(addresses), func(address string) bool {
		name := (*e.names.Load())[address]
		p := e.known.peerTable.peers[name]
		moved := p != nil && p.address.String() != address
		if e.known.removedAt(address) {
			return true
		}
		removedByName := name != "" && e.known.removed(name)
		return removedByName || moved
	})
}

// unreached returns the [expectedPeers.missing] addresses, and the configured peers whose names have never resolved.
// A node that does not listen yet has not searched, so it has reached none of its configured peers.
func (e *expectedPeers) unreached() (addresses, unresolved []string) {
	if e.own.Load() != nil {
		return e.missing(), slices.DeleteFunc(slices.Clone(e.search.Failures().Unresolved), e.namesNode)
	}
	listed := e.listed.Load()
	for _, address := range listed.addresses {
		addresses = append(addresses, address.String())
	}
	return e.stillExpected(addresses), slices.DeleteFunc(slices.Clone(listed.lookups), e.namesNode)
}

// namesNode reports whether an entry of the configured peers is the name of this node, or of a known or removed one.
func (e *expectedPeers) namesNode(entry string) bool {
	name, _, _ := strings.Cut(entry, ":")
	return name == e.known.name || e.known.peerTable.peers[name] != nil || e.known.removed(name)
}

// unknown returns the sorted names of those nodes of [Options.Added] that are neither configured, known nor removed.
func (e *expectedPeers) unknown(added map[string]netip.Addr) (names []string) {
	var port uint16 // all added nodes have this node's
	if own := e.own.Load(); own != nil {
		port = own.Advertise.Port()
	}
	taken := slices.Clone(e.listed.Load().addresses)
	for _, p := range e.known.peerTable.peers {
		taken = append(taken, p.address)
	}
	for name, ip := range added {
		hasIP := func(address netip.AddrPort) bool { return address.Addr() == ip }
		if !e.namesNode(name) && !slices.ContainsFunc(taken, hasIP) && !e.known.removedAt(netip.AddrPortFrom(ip, port).String()) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
