package accesscontrol

import (
	"testing"

	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

func TestWhichOpenRequestsTheDefaultFilterEnds(t *testing.T) {
	const pod = "/api/v1/namespaces/a/pods/p"
	defaults, err := filter.New(filter.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		kind, method, path string
		ends               bool
	}{
		"an exec session ends":           {"upgrade", "POST", pod + "/exec", true},
		"so does one behind a gateway":   {"upgrade", "POST", "/k8s/clusters/c" + pod + "/exec", true},
		"a log continues":                {"log", "GET", pod + "/log", false},
		"a write that was sent finishes": {"", "POST", pod + "/exec", false},
	} {
		l := &Listener{Registry: new(Registry), Cluster: clusterNamed(""), Filter: defaults}
		f := new(flight.Flight[*Caller])
		f.Request = flight.Request[*Caller]{Kind: test.kind, Method: test.method, Path: test.path, Host: "localhost"}
		l.Registry.Add(f)
		ended := false
		f.Attempt(nil, false, func(error) { ended = true })
		l.EndRejected()
		if ended != test.ends {
			t.Errorf("%s: ended is %t", name, ended)
		}
	}
}
