package endpoints

import (
	"strings"
	"testing"
)

func TestDescribeFailover(t *testing.T) {
	own, nodes := Address{ID: "own", Works: true}, []string{"a", "b"}
	a, b := Address{ID: "a", Discovered: true, Works: true}, Address{ID: "b", Discovered: true, Works: true}
	for want, f := range map[string]Failover{
		"failover between 2 API servers":     {Listed, nodes, []Address{own, a, b}, true},
		"failover between 2 addresses":       {Forbidden, nil, []Address{own, {ID: "flag", Works: true}}, true},
		"failover between 2 kuberelay hosts": {Hosts, nil, []Address{own, a}, true},
		"no other kuberelay host":            {Hosts, nil, []Address{own}, true},
		"lists one API server":               {Listed, nodes[:1], []Address{own, a}, true},
		"unreachable or failing":             {Listed, nodes, []Address{own, {ID: "a", Discovered: true}}, true},
		"--tls-server-name=":                 {Listed, nodes, []Address{own, b, {ID: "a", WrongName: true}}, true},
		"the other addresses are failing":    {Disabled, nil, []Address{own, {ID: "flag"}}, true},
		"discovery is off":                   {Disabled, nil, []Address{own}, true},
		"verifies the server's certificate":  {Insecure, nil, []Address{own}, true},
		"--servers, or grant it list":        {Forbidden, nil, []Address{own}, true},
		"clusters[].servers":                 {Failed, nil, []Address{own}, false},
		"up to that proxy":                   {BehindProxy, nil, []Address{own}, true},
	} {
		line, available := f.Describe()
		if !strings.Contains(line, want) || available != strings.HasPrefix(want, "failover") || available == strings.HasPrefix(line, "no failover") {
			t.Errorf("%q (available: %t), want %q", line, available, want)
		}
	}
	if line, _ := (Failover{Addresses: []Address{{ID: "own"}}}).Describe(); line != "" {
		t.Errorf("%q, although no address works", line)
	}
}

// autostart and its proxy print these lines too, and autostart has no such flags.
func TestARemedyNamesTheCommandsThatTakeItsFlag(t *testing.T) {
	own := Address{ID: "own", Works: true}
	for want, addresses := range map[string][]Address{
		"kuberelay proxy or run the other servers with --servers":             {own},
		"in the kubeconfig, or give kuberelay proxy or run --tls-server-name": {own, {ID: "a", WrongName: true}},
	} {
		if line, _ := (Failover{Discovery: Failed, Addresses: addresses, Flags: true}).Describe(); !strings.Contains(line, want) {
			t.Errorf("%q, want %q", line, want)
		}
	}
}
