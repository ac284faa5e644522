package diagnosis

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const checkNetwork = "check the network between this host and the API servers"

func isLivePeer(p admin.PeerStatus) bool { return !p.Self && p.State == admin.PeerAlive }

// HasUndrainedPeer reports whether another host could take this host's clients.
func HasUndrainedPeer(s admin.Status) bool {
	return slices.ContainsFunc(s.Peers, func(p admin.PeerStatus) bool { return isLivePeer(p) && !p.Drained })
}

// drains adds each drained host, because it is easy to forget to undrain one.
func (r *report) drains(s admin.Status) {
	r.of = "this host"
	if !s.DrainedSince.IsZero() {
		severity := Warning
		effect := "so proxies and load balancers avoid it"
		if !HasUndrainedPeer(s) {
			severity = Error
			effect = "and no undrained host is left for load balancers"
		}
		r.add(severity, "drained", "after its maintenance, run kuberelay hosts undrain",
			"this host was drained %s ago, %s", r.distance(s.DrainedSince), effect)
		r.setStillServes()
	}
	for _, p := range s.Peers {
		r.of = "peer " + p.Name
		if isLivePeer(p) && p.Drained {
			r.add(Notice, "drained", "after its maintenance, undrain it there", "peer %s is drained", p.Name)
		}
	}
}

// possiblyIntended are the causes of an absence that may be intended: the host was stopped, or is not set up yet.
var possiblyIntended = []gossip.Cause{gossip.CauseLeft, gossip.CauseClosedPort, gossip.CauseSilent, gossip.CauseLookup}

// gossip adds the problems between this host and its peers.
func (r *report) gossip(s admin.Status) {
	r.of = "gossip"
	if s.GossipError != "" {
		r.fail(Warning, "gossip", cmp.Or(s.GossipRemedy, SeeLog),
			"gossip is not running, so this host does not learn of revocations: %s", s.GossipError)
		return // no peer can be reached, whatever its own state is
	}
	effect := "no revocation passes between the two hosts"
	if s.Alone() {
		effect = "this host is alone, and learns of no revocations"
	}
	for _, p := range s.AbsentPeers {
		add := r.fail
		isDead := func(known admin.PeerStatus) bool { return known.Name == p.Name && known.State == admin.PeerDead }
		if !slices.ContainsFunc(s.Peers, isDead) && slices.Contains(possiblyIntended, gossip.Cause(p.Cause)) {
			add = r.add
		}
		r.of = "peer " + cmp.Or(p.Name, p.Address)
		add(Warning, "gossip", p.Remedy, "no contact with %s: %s, so %s", r.of, p.Reason, effect)
	}
	for _, p := range s.Peers {
		absent := slices.ContainsFunc(s.AbsentPeers, func(a admin.AbsentPeer) bool { return a.Name == p.Name })
		r.peer(s, p, !p.Self && p.State != admin.PeerRemoved && (absent || p.State == admin.PeerLeft))
	}
	r.of = "peers"
	if s.Isolated {
		r.fail(Notice, "isolation", checkNetwork, "this host seems cut off: %s", s.IsolatedReason)
	}
}

// peer adds the problems of one host, which may be this one. Those of a host that is gone do not fail doctor.
func (r *report) peer(s admin.Status, p admin.PeerStatus, gone bool) {
	r.member(s.Peers, p, gone)
	switch {
	case gone, p.Self, p.State == admin.PeerRemoved:
		// Connectivity matters only for other hosts that are still part of the installation.
	case p.UDP == admin.UDPBlocked:
		r.fail(Notice, "gossip", "allow UDP to and from "+p.Address, "peer %s responds over TCP only", p.Name)
	case slices.ContainsFunc(p.Observations, func(o admin.ObservationStatus) bool { return o.Through != "" }):
		r.add(Notice, "direct", "check the network between that host and the API servers",
			"peer %s reaches API servers through another host", p.Name)
	}
	switch difference := configdiff.FromPeer(s, p, r.now); {
	case difference == "":
		return
	case len(configdiff.OtherClusters(p)) > 0:
		r.fail(Warning, "same-cluster", DriftRemedy(s, p), "peer %s", difference)
	default:
		r.add(Warning, "same-configuration", DriftRemedy(s, p), "peer %s", difference)
	}
}

// DriftRemedy says how to give this host and a peer the same configuration. Copying only the configuration
// file is not enough: a host does not start without the files that it names.
func DriftRemedy(s admin.Status, p admin.PeerStatus) string {
	if s.Config == nil || s.Config.HostFile == "" {
		return "copy the right " + ConfigFile + " and the files that it names to all hosts: clusters, credentials, policies, " +
			"issuers, clients and shareLimits must be equal, with their file paths and order"
	}
	remedy := "make the configuration right on the host with the CA key, and run kuberelay hosts update there, " +
		"which says what to do if another host has its own changes"
	if configdiff.OtherCAs(p) {
		remedy += "; if you have replaced the CA, add --new-authority"
	}
	return remedy
}

// OfMembers returns the problems that a table of hosts does not show.
func OfMembers(peers []admin.PeerStatus) []Problem {
	var r report
	for _, p := range peers {
		r.member(peers, p, false)
	}
	return r.found
}

// member adds the problems with a host's membership, name, clock and keys.
func (r *report) member(all []admin.PeerStatus, p admin.PeerStatus, gone bool) {
	removal := r.add
	severity := Notice
	conflict := r.fail
	r.of = "peer " + p.Name
	if p.Self {
		r.of = "gossip"
		removal = r.fail // a removed host serves nobody
		severity = Error
	} else if gone {
		conflict = r.add
	}
	if p.State == admin.PeerRemoved {
		removal(severity, "gossip", "stop it (docs/hosts.md#remove-a-host), or take it back: run kuberelay hosts remove --undo "+message.ShellWord(p.Name),
			"host %s was removed from the installation, but still runs", p.Name)
	}
	if p.NameConflict != "" {
		conflict(Notice, "name", "stop one of them, or give it another gossip.nodeName and restart it",
			"two hosts are named %s, at %s and %s", p.Name, p.Address, p.NameConflict)
	}
	if p.ClockOffsetSeconds != 0 {
		r.add(Notice, "clock", "synchronise both clocks with NTP (see timedatectl): grants and timed revocations depend on the time",
			"the clock of peer %s is %s this host's", p.Name, p.ClockDifference())
	}
	for _, self := range all {
		if own := self.KeyIDs; self.Self && isLivePeer(p) && len(own) > 1 && slices.Equal(p.KeyIDs, own[:1]) {
			r.add(Notice, "keys", "run kuberelay hosts update, or copy the key's file there and reload", "the gossip key %s is missing on %s", own[len(own)-1], p.Name)
		}
	}
}

// relay adds the problems with routes through peers.
func (r *report) relay(s admin.Status) {
	r.of = "relay"
	for _, c := range s.Clusters {
		var peers []string
		for _, u := range c.Upstreams {
			if u.Through != "" && u.State == admin.StateReady && !slices.Contains(peers, u.Through) {
				peers = append(peers, u.Through)
			}
		}
		if len(peers) > 0 {
			r.add(Notice, "direct", checkNetwork, "cluster %s is reached through %s", c.Name, strings.Join(peers, ", "))
		}
	}
	if s.Relay == nil {
		return
	}
	if s.Relay.Error != "" {
		r.fail(Notice, "relay", "free the port, or correct gossip.relay.bindAddress", "the relay does not listen: %s", s.Relay.Error)
	}
	onlyHost := !slices.ContainsFunc(s.Peers, func(p admin.PeerStatus) bool { return !p.Self })
	switch {
	case len(s.Relay.Peers) > 0, onlyHost, s.Alone(), s.GossipError != "":
		// There is a peer, none is expected, or a problem of gossip already says why there is none.
	case !slices.ContainsFunc(s.Peers, isLivePeer):
		r.add(Notice, "relay", "start another host, or check gossip.peers",
			"no peer is alive to relay requests if this host is cut off from the API servers")
	default:
		r.add(Notice, "relay", "set gossip.relay on the other hosts, too", "no live peer has a relay")
	}
	for _, p := range s.Relay.Peers {
		if p.Error != "" {
			r.fail(Notice, "relay", "open that TCP port between the hosts, have this host's address in the peer's gossip.allowedCIDRs, "+
				"and give both hosts certificates from the same CA; the peer's log has its reason",
				"this host cannot go through peer %s: %s", p.Name, p.Error)
		}
	}
}
