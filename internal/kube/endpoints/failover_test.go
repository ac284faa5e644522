package endpoints

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/cause"
)

func TestTheVerdictOnFailover(t *testing.T) {
	type addresses = []Address
	nodes := []string{"a", "b"}
	own := Address{ID: "own"}
	a := Address{ID: "a", Discovered: true}
	b := Address{ID: "b", Discovered: true}
	with := func(a Address, why cause.Cause) Address {
		a.Cause = why
		return a
	}
	for name, c := range map[string]struct {
		facts Failover
		line  string
		lost  bool
	}{
		"two servers":       {Failover{Discovery: Listed, Listed: nodes, Addresses: addresses{own, a, b}}, "failover between 2 API servers", false},
		"two named ones":    {Failover{Discovery: Forbidden, Addresses: addresses{own, {ID: "flag"}}}, "failover between 2 addresses", false},
		"two hosts":         {Failover{Discovery: Hosts, Addresses: addresses{own, a}}, "failover between 2 kuberelay hosts", false},
		"one is drained":    {Failover{Discovery: Hosts, Addresses: addresses{own, with(a, cause.HostDrained)}}, "failover between 2", false},
		"one is dead":       {Failover{Discovery: Hosts, Addresses: addresses{own, with(a, cause.ClosedPort)}}, "1 of 2 kuberelay hosts", true},
		"one host":          {Failover{Discovery: Hosts, Addresses: addresses{own}}, "no other kuberelay host", false},
		"one listed server": {Failover{Discovery: Listed, Listed: nodes[:1], Addresses: addresses{own, a}}, "lists one API server", false},
		"private addresses": {
			Failover{Discovery: Listed, Listed: nodes, Addresses: addresses{own, with(a, cause.ConnectTimeout), with(b, cause.NoRoute)}},
			"unreachable or failing", false,
		},
		"a dead server behind a load balancer": {
			Failover{Discovery: Listed, Listed: nodes, Addresses: addresses{own, a, with(b, cause.ClosedPort)}}, "1 of 2 API servers", true,
		},
		"a dead server beside a named one": {
			Failover{Discovery: Listed, Listed: nodes, Addresses: addresses{own, {ID: "a"}, with(b, cause.ClosedPort)}}, "failover between 2 addresses", true,
		},
		"the last of two named servers behind a load balancer": {
			Failover{Discovery: Listed, Listed: nodes, Addresses: addresses{own, {ID: "a"}, {ID: "b", Cause: cause.ClosedPort}}}, "1 of 2 API servers", true,
		},
		"two hosts and their shared name": {Failover{Discovery: Hosts, Listed: nodes, Addresses: addresses{own, a, b}}, "failover between 2 kuberelay hosts", false},
		"the last host behind it": {
			Failover{Discovery: Hosts, Listed: nodes, Addresses: addresses{own, a, {ID: "b", Discovered: true, Responded: true, Cause: cause.ClosedPort}}},
			"1 of 2 kuberelay hosts", true,
		},
		"a host that only the shared name may reach": {
			Failover{Discovery: Hosts, Listed: nodes, Addresses: addresses{own, a, with(b, cause.ConnectTimeout)}}, "failover between 2 addresses, unless", true,
		},
		"the only host behind it": {Failover{Discovery: Hosts, Listed: nodes[:1], Addresses: addresses{own, a}}, "failover between 2 addresses, unless", false},
		"only the shared name is reachable": {
			Failover{Discovery: Hosts, Listed: nodes, Addresses: addresses{own, with(a, cause.NoRoute), with(b, cause.NoRoute)}}, "1 of 3 kuberelay hosts", true,
		},
		"a dead second node": {
			Failover{Discovery: Listed, Listed: nodes, PrimaryListed: true, Addresses: addresses{{ID: "a"}, with(b, cause.ClosedPort)}},
			"1 of 2 API servers", true,
		},
		"a server that is not ready": {
			Failover{Discovery: Listed, Listed: nodes, Addresses: addresses{own, a, with(b, cause.NotReady)}}, "1 of 2 API servers", true,
		},
		"an open breaker":     {Failover{Discovery: Disabled, Addresses: addresses{own, {ID: "flag", Avoided: true}}}, "1 of 2", true},
		"other names":         {Failover{Discovery: Listed, Listed: nodes, Addresses: addresses{own, b, with(a, cause.CertificateName)}}, "tls-server-name", false},
		"no discovery":        {Failover{Discovery: Disabled, Addresses: addresses{own}}, "discovery is off", false},
		"no verified TLS":     {Failover{Discovery: Insecure, Addresses: addresses{own}}, "verifies the server's certificate", false},
		"no permission":       {Failover{Discovery: Forbidden, Addresses: addresses{own}, Flags: true}, "--servers, or grant it list", false},
		"a failed lookup":     {Failover{Discovery: Failed, Addresses: addresses{own}}, "clusters[].servers", false},
		"an own proxy before": {Failover{Discovery: BehindProxy, Addresses: addresses{own}}, "up to that proxy. If it is a node of the cluster, set tls-server-name", false},
	} {
		v := c.facts.Verdict()
		available := strings.HasPrefix(c.line, "failover")
		if !strings.Contains(v.Line, c.line) || v.Lost != c.lost || v.Available != available || available == strings.HasPrefix(v.Line, "no failover") {
			t.Errorf("%s: got %+v, want %q, lost: %t", name, v, c.line, c.lost)
		}
		if v.FailoverLost() != (c.lost && !available) || v.Hint == "" || strings.Contains(v.Hint, "nothing is needed") {
			t.Errorf("%s: failover is lost: %t; a 503 says %q", name, v.FailoverLost(), v.Hint)
		}
	}
	if v := (Failover{Addresses: addresses{with(own, cause.NotReady)}}).Verdict(); v.Line != "" {
		t.Errorf("%q, although no address works", v.Line)
	}
}

// autostart and its proxy print these lines too, and autostart has no such flags.
func TestARemedyNamesTheCommandsThatTakeItsFlag(t *testing.T) {
	own := Address{ID: "own"}
	for want, addresses := range map[string][]Address{
		"kuberelay proxy or run the other servers with --servers":             {own},
		"in the kubeconfig, or give kuberelay proxy or run --tls-server-name": {own, {ID: "a", Cause: cause.CertificateName}},
	} {
		if line := (Failover{Discovery: Failed, Addresses: addresses, Flags: true}).Verdict().Line; !strings.Contains(line, want) {
			t.Errorf("%q, want %q", line, want)
		}
	}
}

func TestAServerWorksIfAnyOfItsRoutesDoes(t *testing.T) {
	lookup := Lookup{Result: Listed, Listed: []string{"a", "b"}, PrimaryListed: true}
	direct := []Address{{ID: "a"}, {ID: "b", Cause: cause.ConnectTimeout}}
	if f := Gather(lookup, direct, false); !f.Verdict().FailoverLost() || f.Cause() != cause.LostUpstream {
		t.Errorf("without a peer: %+v, because of %s", f.Verdict(), f.Cause())
	}
	if v := Gather(lookup, append(direct, Address{ID: "b"}), false).Verdict(); v.Line != "failover between 2 API servers" {
		t.Errorf("with a route through a peer: %+v", v)
	}
}

func TestAServerThatTheClusterHasDroppedIsLost(t *testing.T) {
	lookup := Lookup{Result: Listed, Listed: []string{"a"}, Unlisted: []string{"b"}}
	routes := []Address{{ID: "balancer"}, {ID: "a", Discovered: true}, {ID: "b", Discovered: true, Cause: cause.ClosedPort}}
	if v := Gather(lookup, routes, false).Verdict(); !v.FailoverLost() {
		t.Errorf("%+v", v)
	}
}

func TestAnOutageHasTheRemedyOfItsCause(t *testing.T) {
	f := Gather(Lookup{ViaHosts: true}, []Address{{ID: "a", Cause: cause.HostCutOff}, {ID: "b", Cause: cause.HostCutOff}}, false)
	if f.Cause() != cause.HostCutOff || f.Verdict().FailoverLost() {
		t.Errorf("%+v, because of %s", f.Verdict(), f.Cause())
	}
}
