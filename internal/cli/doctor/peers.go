package doctor

import (
	"cmp"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/daemon/configdiff"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// peers examines the peers as the running process sees them: only it can tell
// whether packets get through in both directions.
func (d *doctor) peers(s admin.Status) []Finding {
	if s.GossipError != "" {
		f := &findings{of: "gossip"}
		f.fail("gossip", cmp.Or(s.GossipRemedy, d.whereItLogs()),
			"it is not running, so this host does not learn of revocations: %s", s.GossipError)
		return f.list
	}
	var all []Finding
	for _, p := range s.Peers {
		f := &findings{of: "peer " + p.Name}
		if p.Self {
			f.of = "gossip"
		}
		d.peer(f, s, p)
		all = append(all, f.list...)
	}
	for _, p := range s.AbsentPeers {
		f := &findings{of: "peer " + cmp.Or(p.Name, p.Address)}
		report := f.fail
		dead := slices.ContainsFunc(s.Peers, func(known admin.PeerStatus) bool {
			return known.Name == p.Name && known.State == admin.PeerDead
		})
		if !dead && slices.Contains(possiblyIntended, gossip.Cause(p.Cause)) {
			report = f.warn
		}
		report("gossip", p.Remedy, "%s, so no revocation passes between the two hosts", p.Reason)
		all = append(all, f.list...)
	}
	if s.Isolated {
		f := &findings{of: "peers"}
		f.fail("isolation", "check the network between this host and the API servers", "%s", s.IsolatedReason)
		all = append(all, f.list...)
	}
	return all
}

// possiblyIntended are the causes of an absence that may be intended: the host was stopped, or is not set up yet.
var possiblyIntended = []gossip.Cause{gossip.CauseLeft, gossip.CauseClosedPort, gossip.CauseSilent, gossip.CauseLookup}

// peer examines one host of the installation, which may be this one. An absent one has its own finding.
func (d *doctor) peer(f *findings, s admin.Status, p admin.PeerStatus) {
	undo := "run kuberelay hosts remove --undo " + message.ShellWord(p.Name)
	switch {
	case p.State == admin.PeerRemoved && p.Self:
		f.fail("gossip", "stop it, or take it back: "+undo,
			"this host was removed from the installation, so proxies do not use it")
	case p.State == admin.PeerRemoved:
		f.warn("gossip", "stop it, or take it back: "+undo, "it was removed from the installation, but still runs")
	case p.Self:
	case p.State == admin.PeerLeft, slices.ContainsFunc(s.AbsentPeers, func(a admin.AbsentPeer) bool { return a.Name == p.Name }):
		return
	case p.State != admin.PeerAlive: // a process of an earlier release does not say why
		f.fail("gossip", "is it running with this host's gossip key, and is its gossip port open both ways, TCP and UDP?",
			"it is %s", p.State)
	case p.UDP == admin.UDPBlocked:
		f.fail("gossip", "allow UDP to and from "+p.Address, "it responds over TCP only")
	default:
		f.ok("gossip", "%s is %s", p.Address, p.State)
	}
	if p.NameConflict != "" {
		f.fail("name", "stop one of them, or give it another gossip.nodeName and restart it",
			"two hosts are named %s, at %s and %s", p.Name, p.Address, p.NameConflict)
	}
	if p.ClockOffsetSeconds != 0 {
		f.warn("clock", "synchronise both clocks with NTP (see timedatectl): grants and timed revocations depend on the time",
			"its clock is %s this host's", p.ClockDifference())
	}
	switch difference := configdiff.FromPeer(s, p, time.Now()); {
	case difference == "":
	case len(configdiff.OtherClusters(p)) > 0:
		f.fail("same-cluster", "on the host that has the right cluster, run kuberelay hosts add --replace HOST > BUNDLE; on the other, run kuberelay renew --with-config BUNDLE",
			"%s", difference)
	default:
		f.warn("same-configuration", "copy the right "+d.options.File+" to all hosts: clusters, credentials, policies, issuers, clients and shareLimits must be equal, with their file paths and order",
			"%s", difference)
	}
}
