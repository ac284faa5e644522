package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
)

// relayPort checks that the relay's port is free. It runs when kuberelay is not running.
func (d *doctor) relayPort(ctx context.Context, address string) []Finding {
	f := &findings{of: "relay"}
	if address != "" && !strings.HasPrefix(address, "systemd:") {
		d.port(ctx, f, address)
	}
	return f.list
}

// relay examines the relay of the running process, which asks its peers whether they accept it.
func relay(s admin.Status) []Finding {
	if s.Relay == nil {
		return nil
	}
	f := &findings{of: "relay"}
	if s.Relay.Error != "" {
		f.fail("relay", "free the port, or correct gossip.relay.bindAddress", "it does not listen: %s", s.Relay.Error)
	}
	switch {
	case len(s.Relay.Peers) > 0, s.Alone(), s.GossipError != "": // the findings about gossip say why there is no peer
	case !slices.ContainsFunc(s.Peers, func(p admin.PeerStatus) bool { return !p.Self && p.State == admin.PeerAlive }):
		f.warn("relay", "start another host, or check gossip.peers", "no peer is alive, so there is none to go through")
	default:
		f.warn("relay", "set gossip.relay on the other hosts, too", "no live peer has a relay")
	}
	for _, p := range s.Relay.Peers {
		if p.Error != "" {
			f.fail("relay", "open that TCP port between the hosts, have this host's address in the peer's gossip.allowedCIDRs, and give both hosts certificates from the same CA; the peer's log has its reason",
				"%s", p.Error)
		} else {
			f.ok("relay", "%s at %s accepts this host", p.Name, p.Address)
		}
	}
	for _, c := range s.Clusters {
		var peers []string
		for _, u := range c.Upstreams {
			if u.Through != "" && u.State == "READY" && !slices.Contains(peers, u.Through) {
				peers = append(peers, u.Through)
			}
		}
		if len(peers) > 0 {
			f.warn("direct", "check the network between this host and the API servers",
				"cluster %s is reached through %s", c.Name, strings.Join(peers, ", "))
		}
	}
	return f.list
}
