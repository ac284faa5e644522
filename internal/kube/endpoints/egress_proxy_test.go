package endpoints

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/cause"
)

func TestAnEgressProxyThatPreventsFailoverIsNamed(t *testing.T) {
	const first, second = "10.0.0.1:6443", "[fd00::2]:6443"
	own := Address{ID: "api.example.org:6443"}
	refused := func(id string) Address {
		return Address{ID: id, Discovered: true, Proxied: true, Cause: cause.EgressProxy}
	}
	listed := func(addresses ...Address) Failover {
		return Failover{Discovery: Listed, Listed: []string{first, second}, PrimaryListed: addresses[0].ID == first, Addresses: addresses}
	}
	byFlags := listed(own, refused(first), refused(second))
	byFlags.Flags = true
	for name, c := range map[string]struct {
		facts  Failover
		remedy string // its end; "" for no warning
		lost   bool
	}{
		"behind a load balancer": {listed(own, refused(second), refused(first)), "add 10.0.0.1,fd00::2 to NO_PROXY in kuberelay's environment. " +
			"If they cannot or must not be reached directly, set clusters[].discovery.mode to none", false},
		"with flags": {byFlags, "--discover-servers=false", false},
		"at a node":  {listed(Address{ID: first}, refused(second)), "discovery.mode to none", true},
		"a named server": {
			Failover{Discovery: Disabled, Addresses: []Address{own, {ID: first, Proxied: true, Cause: cause.Reset}}},
			"add 10.0.0.1 to NO_PROXY in kuberelay's environment", true,
		},
		"hosts":                        {Failover{Discovery: Hosts, Addresses: []Address{own, refused(first)}}, "to none", true},
		"the proxy reaches one server": {listed(own, Address{ID: first, Discovered: true, Proxied: true}, refused(second)), "", true},
		"the proxy has reached it before": {
			listed(Address{ID: first}, Address{ID: second, Discovered: true, Proxied: true, Responded: true, Cause: cause.EgressProxy}), "", true,
		},
		"the proxy is for every server": {listed(Address{ID: own.ID, Proxied: true}, refused(first), refused(second)), "", false},
		"there is only one server":      {Failover{Discovery: Listed, Listed: []string{first}, Addresses: []Address{own, refused(first)}}, "", false},
	} {
		v := c.facts.Verdict()
		warns := c.remedy != ""
		if !strings.HasSuffix(v.Remedy, c.remedy) || !strings.HasSuffix(v.Line, c.remedy) || (v.Warning != "") != warns ||
			strings.Contains(v.Line, "NO_PROXY") != warns || v.Lost != c.lost || v.Available {
			t.Errorf("%s: got %+v, want the remedy %q, lost: %t", name, v, c.remedy, c.lost)
		}
	}
	if v := listed(Address{ID: first}, refused(second)).Verdict(); !strings.Contains(v.Warning, "1 of 2") || !strings.HasPrefix(v.Remedy, "restore") {
		t.Errorf("a server that may be dead is blamed on the proxy alone: %+v", v)
	}
	if !byFlags.ArePrivate() {
		t.Error("behind a load balancer, the refused servers count as failed")
	}
}

func TestAClusterThatListsOnlyItsLoadBalancerIsToldToNameItsServers(t *testing.T) {
	f := Failover{Discovery: Listed, Listed: []string{"own"}, Addresses: []Address{{ID: "own"}}, Flags: true}
	if line := f.Verdict().Line; !strings.Contains(line, "lists one API server") || !strings.Contains(line, "--servers") {
		t.Error(line)
	}
}
