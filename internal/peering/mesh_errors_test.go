package peering

import (
	"strings"
	"testing"
)

func TestAnErrorBeginsWithGossipOnce(t *testing.T) {
	n := newNetwork(t)
	h := n.host("a")
	keyless := n.config("a")
	keyless.SecretKeyFiles = nil
	for _, err := range []error{h.Reload(n.config("b"), false), h.Reload(keyless, false), h.Start(t.Context())} {
		if err == nil || !strings.HasPrefix(err.Error(), "gossip: ") || strings.HasPrefix(err.Error(), "gossip: gossip") {
			t.Errorf("got %v", err)
		}
	}
}
