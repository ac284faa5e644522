package peering

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
)

func TestARemedyNamesTheFileOnThisHost(t *testing.T) {
	files := Files{Configuration: "/e/config.yaml", Host: "/e/host.yaml", HostHasAddress: true, Keys: []string{"/e/gossip.key"}}
	for cause, want := range map[gossip.Cause]string{
		gossip.CauseKey:        "this host's key is in /e/gossip.key",
		gossip.CauseOwnAddress: "set address in /e/host.yaml",
		gossip.CauseNetwork:    "gossip.allowedCIDRs in /e/config.yaml",
		gossip.CauseRejected:   "the same as in /e/config.yaml",
		gossip.CauseClosedPort: "its address in /e/host.yaml",
		gossip.CauseSilent:     "its address in /e/host.yaml",
		gossip.CauseLeft:       "run kuberelay hosts remove b",
		gossip.CauseLookup:     "gossip.peers in /e/config.yaml",
	} {
		got := Explain(admin.Status{AbsentPeers: []admin.AbsentPeer{{Name: "b", Address: "10.0.0.2:7946", Cause: string(cause)}}}, files).AbsentPeers[0]
		if got.Reason == "" || !strings.Contains(got.Remedy, want) {
			t.Errorf("%s: %+v, want a reason and %q", cause, got, want)
		}
	}
	files.HostHasAddress = false
	for trouble, want := range map[string]string{"address already in use": "ss -lntup", "cannot assign requested address": "set gossip.bindAddress in /e/config.yaml"} {
		if got := Explain(admin.Status{GossipError: trouble}, files).GossipRemedy; !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", trouble, got, want)
		}
	}
}
