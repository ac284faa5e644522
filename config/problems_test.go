package config

import (
	"errors"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/gossip"
)

func TestAFieldIsTakenFromTheErrorsTypeAndNotFromItsText(t *testing.T) {
	var p problems
	p.addFields("limits", limit.Config{Burst: -1}.Validate())
	p.addFields("limits", errors.New("timeout: this is not a field"))
	want := "limits.burst: -1 is negative\nlimits: timeout: this is not a field"
	if got := p.orNil().Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if !errors.As(p[0], new(*limit.FieldError)) {
		t.Error("the problem does not wrap the original error")
	}
}

func TestGossipErrorsAreReportedAtTheirFields(t *testing.T) {
	c := gossip.Config{BindAddress: "127.0.0.1:port", AllowedCIDRs: []string{"x"}}
	c.Relay.CAFile = "/ca.crt"
	var p problems
	p.addFields("gossip", c.Validate())
	var paths []string
	for _, problem := range p {
		paths = append(paths, problem.Path)
	}
	for _, want := range []string{"gossip.bindAddress", "gossip.secretKeyFiles", "gossip.allowedCIDRs[0]", "gossip.relay.certFile"} {
		if !slices.Contains(paths, want) {
			t.Errorf("no problem at %s:\n%v", want, p.orNil())
		}
	}
}
