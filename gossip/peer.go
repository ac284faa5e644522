package gossip

import "time"

// PeerState is whether a peer is alive.
type PeerState string

// The states of a peer.
const (
	PeerAlive  PeerState = "alive"
	PeerFailed PeerState = "failed" // gone without leaving first
	PeerLeft   PeerState = "left"   // gone, as it had announced
)

// The values of [Peer.UDP], which say whether packets reach a peer and its responses come back.
const (
	UDPOK      = "ok"
	UDPBlocked = "blocked" // only TCP reaches the peer
	UDPUnknown = "unknown" // not checked yet, or TCP does not reach the peer either
)

// Peer is another node, as this one sees it.
type Peer struct {
	Name string
	// Address is the peer's advertised gossip address.
	Address string
	State   PeerState
	// LastHeard is when this node last heard from the peer.
	LastHeard time.Time
	// UDP is ok, blocked or unknown.
	UDP string
	// KeyIDs identify the peer's keys. The first key encrypts.
	KeyIDs []string
	// Rival is the address of another node with the same name; "" if none was seen in the last ten minutes, or if
	// that node no longer responds.
	Rival string
	// Removed is true if an operator has removed the peer. It may still be alive.
	Removed bool
	// ClockOffset is how far the peer's clock is ahead of this node's, in whole seconds. It is
	// zero if the two differ by at most five seconds, or if the peer does not tell its time.
	ClockOffset time.Duration
	// Leaving is true once the peer has announced that it is about to leave. It may
	// still be alive.
	Leaving bool
	// Services are the URLs at which clients reach the peer, by the name of the listener.
	Services map[string]string
	NodeInfo
}
