package gossip

import "time"

// Profile is the timing of a mesh. Each field defaults to its value in [LAN]. All nodes of a mesh should
// use the same profile.
type Profile struct {
	// ProbeInterval is the time between memberlist's probes, which visit the peers in turn. Default 1s.
	ProbeInterval time.Duration
	// ProbeTimeout is how long to wait for the response to a UDP probe. Default 500ms.
	ProbeTimeout time.Duration
	// GossipInterval is the time between two packets with facts. Default 200ms.
	GossipInterval time.Duration
	// PushPullInterval is the time between two exchanges of all facts with a random
	// peer. Default 30s.
	PushPullInterval time.Duration
	// StreamTimeout bounds a TCP connection between two nodes. Default 5s.
	StreamTimeout time.Duration
	// RejoinInterval is the time, ± 10 %, between two attempts to join configured or failed peers
	// that are missing. Default 10s.
	RejoinInterval time.Duration
	// FactTTL is how long the facts of a node that is gone are kept. They are not
	// shown or used meanwhile. Default 90s.
	FactTTL time.Duration
	// ForgetAfter is how long a peer that is gone stays listed. If the peer has failed, the node also looks for it
	// that long. It always looks for configured peers, and keeps a peer that advertises an address for clients for
	// 14 days. Default 10m.
	ForgetAfter time.Duration
	// DeadTime is how long memberlist remembers a dead node. Default 30s.
	DeadTime time.Duration
	// BeaconInterval is the time between two small messages with which a node
	// measures how long facts take to spread. Default 60s.
	BeaconInterval time.Duration
	// CheckInterval is the time between two checks whether UDP reaches each peer.
	// Default 5s.
	CheckInterval time.Duration
	// Tick is the time between two rounds of expiry. Default 1s.
	Tick time.Duration
}

// LAN is the profile for hosts with a round-trip time below half a second, which
// includes most pairs of data centres. Peers notice that a host has died after 6 to
// 7 s.
func LAN() Profile {
	return Profile{
		ProbeInterval: time.Second, ProbeTimeout: 500 * time.Millisecond,
		GossipInterval: 200 * time.Millisecond, PushPullInterval: 30 * time.Second,
		StreamTimeout: 5 * time.Second, RejoinInterval: 10 * time.Second,
		FactTTL: 90 * time.Second, ForgetAfter: 10 * time.Minute, DeadTime: 30 * time.Second,
		BeaconInterval: time.Minute, CheckInterval: 5 * time.Second, Tick: time.Second,
	}
}

func (p Profile) withDefaults() Profile {
	lan := LAN()
	for field, standard := range map[*time.Duration]time.Duration{
		&p.ProbeInterval: lan.ProbeInterval, &p.ProbeTimeout: lan.ProbeTimeout,
		&p.GossipInterval: lan.GossipInterval, &p.PushPullInterval: lan.PushPullInterval,
		&p.StreamTimeout: lan.StreamTimeout, &p.RejoinInterval: lan.RejoinInterval,
		&p.FactTTL: lan.FactTTL, &p.ForgetAfter: lan.ForgetAfter, &p.DeadTime: lan.DeadTime,
		&p.BeaconInterval: lan.BeaconInterval, &p.CheckInterval: lan.CheckInterval, &p.Tick: lan.Tick,
	} {
		if *field <= 0 {
			*field = standard
		}
	}
	return p
}
