package admin

import (
	"slices"
	"time"
)

// States of a peer.
const (
	PeerAlive = "alive"
	PeerDead  = "dead" // it did not respond in time
	PeerLeft  = "left" // it announced that it is leaving

	PeerRemoved = "removed" // an operator has removed it, but it still runs
)

// Whether UDP packets get through between this process and a peer.
const (
	UDPOK      = "ok"
	UDPBlocked = "blocked" // the peer responds over TCP only, usually because of a firewall
	UDPUnknown = "unknown"
)

// PeerStatus is one member of the gossip mesh: a peer, or this instance itself.
type PeerStatus struct {
	Name         string              `json:"name"`
	Address      string              `json:"address"` // the gossip host:port
	Self         bool                `json:"self,omitempty"`
	NameConflict string              `json:"nameConflict,omitempty"` // host:port of another instance with the same name
	State        string              `json:"state"`                  // alive, dead, left or removed
	Drained      bool                `json:"drained,omitempty"`      // an operator has drained it
	Version      string              `json:"version,omitempty"`
	ConfigHash   string              `json:"configHash,omitempty"`   // the hash of its configuration
	KeyIDs       []string            `json:"keyIDs"`                 // the IDs of its gossip keys; it encrypts with the first
	AdminAddress string              `json:"adminAddress,omitempty"` // host:port of its admin server
	LastHeard    time.Time           `json:"lastHeard,omitzero"`
	UDP          string              `json:"udp"`            // ok, blocked or unknown
	Observations []ObservationStatus `json:"observations"`   // its view of the API servers
	Load         *PeerLoad           `json:"load,omitempty"` // updated about every half minute; absent for this instance

	// ClockOffsetSeconds is how far its clock is ahead of this instance's, or behind if it is
	// negative. It is absent if the two differ by at most five seconds.
	ClockOffsetSeconds int64 `json:"clockOffsetSeconds,omitempty"`

	// Services are the advertiseURLs of its listeners, by name; absent for this instance.
	Services map[string]string `json:"services,omitempty"`

	ConfigDiffersIn []string  `json:"configDiffersIn,omitempty"` // the sections in which its configuration differs from this instance's, and "cluster NAME" if it serves another cluster under that name
	ConfigChangedAt time.Time `json:"configChangedAt,omitzero"`  // when its configuration last changed
	OtherClusters   []string  `json:"otherClusters,omitempty"`   // the names under which it serves other clusters than this instance
}

// ClockDifference describes ClockOffsetSeconds, as in "10m0s behind".
func (p PeerStatus) ClockDifference() string {
	offset := time.Duration(p.ClockOffsetSeconds) * time.Second
	if offset < 0 {
		return (-offset).String() + " behind"
	}
	return offset.String() + " ahead of"
}

// AbsentPeer is a peer that is expected but not alive. It cannot exchange drains, revocations or
// approvals with this instance.
type AbsentPeer struct {
	Name    string `json:"name,omitempty"` // absent if only its address is configured
	Address string `json:"address"`        // the gossip host:port, or an entry of gossip.peers that cannot be looked up
	Cause   string `json:"cause"`          // key, own-address, network, rejected, closed-port, left, silent or lookup
	Reason  string `json:"reason"`         // the cause, as a sentence about the peer
	Remedy  string `json:"remedy"`         // what to do, with the paths of this host's files
}

// Alone reports whether peers are expected and none is alive.
func (s Status) Alone() bool {
	alive := func(p PeerStatus) bool { return !p.Self && (p.State == PeerAlive || p.State == PeerRemoved) }
	return len(s.AbsentPeers) > 0 && !slices.ContainsFunc(s.Peers, alive)
}

// PeerLoad is how busy a peer is.
type PeerLoad struct {
	InFlight int64 `json:"inFlight"` // requests in flight, excluding streams
	Streams  int64 `json:"streams"`  // watches, log follows, upgrades
}

// ObservationStatus is an API server's state as a peer sees it.
type ObservationStatus struct {
	Cluster  string    `json:"cluster"`
	Upstream string    `json:"upstream"`
	State    string    `json:"state"`
	Since    time.Time `json:"since,omitzero"`
	Through  string    `json:"through,omitempty"` // the peer through which it reaches the server; State is that of this route
	Breaker  string    `json:"breaker,omitempty"` // its circuit breaker for the server: closed, half-open or open
}

// tidyPeers is the part of tidy that concerns peers.
func (s Status) tidyPeers() Status {
	s.Peers = append([]PeerStatus{}, s.Peers...)
	for i := range s.Peers {
		p := &s.Peers[i]
		p.LastHeard = p.LastHeard.UTC()
		p.KeyIDs = append([]string{}, p.KeyIDs...)
		p.Observations = append([]ObservationStatus{}, p.Observations...)
		for j := range p.Observations {
			p.Observations[j].Since = p.Observations[j].Since.UTC()
		}
		if p.UDP == "" {
			p.UDP = UDPUnknown
		}
	}
	return s
}
