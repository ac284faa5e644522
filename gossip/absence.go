package gossip

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/gossip/transport"
)

// Cause is why an expected peer is not in the mesh, as far as this node can tell.
type Cause string

// The causes.
const (
	CauseKey        Cause = "key"         // the two nodes cannot decrypt each other's messages
	CauseOwnAddress Cause = "own-address" // this host no longer has the address that the node is bound to
	CauseNetwork    Cause = "network"     // this node's allowedCIDRs lack the peer's address
	CauseRejected   Cause = "rejected"    // the peer closes connections without responding
	CauseClosedPort Cause = "closed-port" // nothing listens at the peer's address
	CauseLeft       Cause = "left"        // the peer has shut down cleanly
	CauseSilent     Cause = "silent"      // nothing comes back from the peer's address
	CauseLookup     Cause = "lookup"      // an entry of the configured peers cannot be looked up
)

// Absence is a peer that is expected and not alive. Decisions do not reach it.
type Absence struct {
	// Name is "" if the node at a configured address is not known.
	Name string
	// Address is where the peer is expected; with [CauseLookup], the entry of the configured peers.
	Address string
	Cause   Cause
}

// undecryptable is how memberlist reports a message that was encrypted with an unknown key.
const undecryptable = "no installed keys could decrypt"

// joinCauses map text in the error of a join to its cause, because memberlist wraps no errors.
var joinCauses = []struct {
	text  string
	cause Cause
}{
	{undecryptable, CauseKey},
	{"bind: ", CauseOwnAddress},
	{"refused", CauseClosedPort},
	{transport.ErrSilent.Error(), CauseRejected},
	{"EOF", CauseRejected},
	{"reset by peer", CauseRejected},
	{"broken pipe", CauseRejected},
}

func causeOf(err error) Cause {
	for _, c := range joinCauses {
		if err != nil && strings.Contains(err.Error(), c.text) {
			return c.cause
		}
	}
	return CauseSilent
}

// absences returns the known peers that are expected back, sorted by name, followed by the
// configured peers that were never found.
func (e *expectedPeers) absences(now time.Time) []Absence {
	failed := e.search.Failures()
	unfound := e.missing()
	all := []Absence{}
	for _, p := range e.known.peers(now) {
		expected := p.State == PeerFailed || len(p.Services) > 0 || slices.Contains(unfound, p.Address)
		unfound = slices.DeleteFunc(unfound, func(address string) bool { return address == p.Address })
		own := e.known.peerTable.peers[p.Name]
		cause := causeOf(failed.Joins[p.Address])
		switch {
		case p.Removed, p.State != PeerAlive && !expected:
			continue
		case !e.allowed.Allows(own.address.Addr()): // such a peer stays alive while other peers reach it
			cause = CauseNetwork
		case p.State == PeerAlive:
			continue
		// No node tries to join a peer that has left, so there is no join error. But the peer tries to join
		// this node once per interval, which reveals a wrong key.
		case failed.Joins[p.Address] == nil && now.Sub(own.otherKey) < 2*e.search.Interval:
			cause = CauseKey
		case p.State == PeerLeft && (cause == CauseSilent || cause == CauseClosedPort):
			cause = CauseLeft
		}
		all = append(all, Absence{p.Name, p.Address, cause})
	}
	disallowed := e.disallowed()
	for _, address := range unfound {
		if slices.Contains(disallowed, address) {
			all = append(all, Absence{(*e.names.Load())[address], address, CauseNetwork})
		} else if err := failed.Joins[address]; err != nil { // otherwise the first attempt is under way
			all = append(all, Absence{(*e.names.Load())[address], address, causeOf(err)})
		}
	}
	for _, entry := range failed.Lookups {
		all = append(all, Absence{Address: entry, Cause: CauseLookup})
	}
	return all
}

// noteOtherKey records that a message from an address could not be decrypted. Anyone can send such a
// message, so it counts only for a known peer that is not alive. noteOtherKey locks mu itself.
func (s *meshState) noteOtherKey(from netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.peerTable.peers {
		if p.state != PeerAlive && p.address.Addr() == from.Unmap() {
			p.otherKey = time.Now()
		}
	}
}
