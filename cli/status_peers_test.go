package cli

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestTheStatusSaysWhyAHostIsAlone(t *testing.T) {
	absent := []admin.AbsentPeer{{Name: "b", Reason: "it has\nanother key", Remedy: "copy it"}}
	const lines = "No contact with b: it has another key\n  → copy it\n"
	for want, s := range map[string]admin.Status{
		"":    {Peers: []admin.PeerStatus{{Self: true, State: admin.PeerAlive}}},
		lines: {AbsentPeers: absent, Peers: []admin.PeerStatus{{Name: "c", State: admin.PeerAlive}}},
		"THIS HOST IS ALONE: it does not learn of revocations that are made on other hosts\n" + lines: {AbsentPeers: absent},
		"GOSSIP IS NOT RUNNING, RETRYING: no address\n  → set one\n":                                  {AbsentPeers: absent, GossipError: "no address", GossipRemedy: "set one"},
	} {
		var b strings.Builder
		if writeGossipProblems(&b, s); b.String() != want {
			t.Errorf("%q, want %q", b.String(), want)
		}
	}
}
