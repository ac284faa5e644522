package peering

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Files are the paths of this host's gossip configuration, for use in remedy messages.
type Files struct {
	Configuration  string
	Host           string   // the host file; "" if there is none
	HostHasAddress bool     // gossip is bound to the address in the host file
	Keys           []string // key files; the first key encrypts
}

// Explain adds to a result of [Mesh.Status] why peers are absent or gossip does not run, and what
// to do about it.
//
// kuberelay doctor adapts these remedies to its host, like its own: it replaces "restart kuberelay", and adds
// --config to a command unless " there" follows.
func Explain(s admin.Status, files Files) admin.Status {
	files.Configuration = cmp.Or(files.Configuration, "the configuration")
	for i := range s.AbsentPeers {
		p := &s.AbsentPeers[i]
		p.Reason, p.Remedy = files.explain(*p)
	}
	if s.GossipError == "" {
		return s
	}
	if strings.Contains(s.GossipError, "in use") {
		s.GossipRemedy = "stop the process that has the port (see ss -lntup), or choose another in gossip.bindAddress in " + files.Configuration
	} else {
		s.GossipRemedy = files.correctAddress()
	}
	return s
}

func (f Files) explain(p admin.AbsentPeer) (reason, remedy string) {
	orRemove := "; if it is gone for good, run kuberelay hosts remove " + message.ShellWord(cmp.Or(p.Name, p.Address))
	switch gossip.Cause(p.Cause) {
	case gossip.CauseKey:
		remedy = "copy the newer of the two keys to the other host, and run kuberelay reload there"
		if f.Host != "" { // that host has probably missed other changes too
			remedy = "on the host with the CA key, run kuberelay hosts update"
		}
		return "it has another gossip key than this host", remedy + "; this host's key is in " + strings.Join(f.Keys, " and ")
	case gossip.CauseOwnAddress:
		return "this host no longer has the address from which it gossips", f.correctAddress()
	case gossip.CauseNetwork:
		return "this host does not accept gossip from " + p.Address, "add that address to gossip.allowedCIDRs in " + f.Configuration + orRemove
	case gossip.CauseRejected:
		return p.Address + " closes this host's connections without a response",
			"on that host, gossip.allowedCIDRs must contain this host's address, and gossip.label must be the same as in " + f.Configuration
	case gossip.CauseClosedPort:
		return "nothing listens at " + p.Address, "start kuberelay there, or " + f.correctPeer() + orRemove
	case gossip.CauseLeft:
		return "it was stopped, and has not come back", "start kuberelay there" + orRemove
	case gossip.CauseLookup:
		return "it cannot be looked up; the log has the error", "correct gossip.peers in " + f.Configuration + ", or this host's resolver"
	}
	return p.Address + " does not respond",
		fmt.Sprintf("start that host, open that port for TCP and UDP in both directions, or %s%s", f.correctPeer(), orRemove)
}

func (f Files) correctAddress() string {
	setting := "gossip.bindAddress in " + f.Configuration
	if f.HostHasAddress {
		setting = "address in " + f.Host
	}
	return "set " + setting + " to one of this host's addresses (see ip address), and restart kuberelay"
}

func (f Files) correctPeer() string {
	return "correct its address in " + cmp.Or(f.Host, f.Configuration) + " and reload"
}
