package config

import (
	"strings"
	"testing"
)

func TestShareLimitsNeedsGossip(t *testing.T) {
	c := valid()
	alone := c.Hash()
	c.ShareLimits = true
	if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "shareLimits: needs gossip") {
		t.Errorf("without gossip: %v", err)
	}
	c.Gossip.SecretKeyFiles = []string{"/key"}
	if err := c.Validate(); err != nil {
		t.Errorf("with gossip: %v", err)
	}
	if c.Hash() == alone {
		t.Error("hosts that differ in shareLimits have the same hash")
	}
}
