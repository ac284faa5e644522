package gossip

import (
	"maps"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// A removed node stays a member of the mesh while it runs, so that it still knows the other nodes,
// and learns of the end of its removal. But no node waits for it, looks for it, or counts it as failed.

// HostID identifies a node as the target of a [Remove] decision.
func HostID(name string) string { return nameID("host", name) }

// Removal returns the decision that removes a node, for [Mesh.Decide]. address is the node's
// gossip address, and services are the URLs of its listeners. URLs that do not fit are left out.
func Removal(name, address string, services map[string]string) Decision {
	addresses := address
	for _, url := range slices.Compact(slices.Sorted(maps.Values(services))) {
		if len(addresses)+1+len(url) <= wire.MaxAddresses {
			addresses += " " + url
		}
	}
	return Decision{Kind: Remove, Target: HostID(name), Name: name, Addresses: addresses, On: true}
}

// removed reports whether an operator has removed a node.
func (s *meshState) removed(name string) bool {
	id, _ := rawID(HostID(name))
	v, err := s.replica.Decision(replica.Target{Kind: wire.Decision_REMOVE, ID: id}).Verdict()
	return err == nil && v.GetOn()
}

// removedAt reports whether a removed node had the gossip address, and no other peer has it now.
func (s *meshState) removedAt(address string) bool {
	for _, p := range s.peerTable.peers {
		if p.address.String() == address && !s.removed(p.name) {
			return false
		}
	}
	return slices.ContainsFunc(s.replica.Decisions(), func(d *wire.Decision) bool {
		if d.GetKind() != wire.Decision_REMOVE {
			return false
		}
		v, err := d.Verdict()
		return err == nil && v.GetOn() && slices.Contains(strings.Fields(v.GetAddresses()), address)
	})
}

// removal queues a call of OnPeer if d removes a peer or ends its removal.
func (h *hooks) removal(d *wire.Decision) {
	if v, err := d.Verdict(); err == nil && d.GetKind() == wire.Decision_REMOVE {
		h.peer(v.GetName())
	}
}
