package verify

import (
	"testing"

	"github.com/kuberelay/kuberelay/health"
)

func TestWhenANamedTestServerIsUsed(t *testing.T) {
	testServer := reply{failure: health.IdentityError{Withheld: true, Unfamiliar: true, Generic: true}}
	status := reply{failure: health.IdentityError{ServerError: true, Kubernetes: true}}
	start := func() *fixture { return track(server, configured, configured) }
	inUse := func() *fixture {
		return start().after(0, passes, testServer).after(1, passes, testServer).advance(readRetryInterval)
	}
	saved := start()
	saved.savedUID = "prod"
	for name, c := range map[string]struct {
		*fixture
		want bool
	}{
		"beside a test server":                 {inUse(), true},
		"while that is down":                   {inUse().after(0, refused, noReply), true},
		"while that fails":                     {inUse().after(0, passes, status500), true},
		"before that has responded":            {start(), false},
		"beside a server that was never up":    {start().after(0, refused, noReply), false},
		"beside an API server":                 {start().after(0, passes, prodUID), false},
		"beside one that is down":              {start().after(0, passes, prodUID).after(0, refused, noReply), false},
		"beside one that forbids kube-system":  {start().after(0, passes, status403), false},
		"beside a gateway that forbids it":     {start().after(0, passes, webPage), false},
		"with a saved UID":                     {saved.after(0, passes, testServer), false},
		"if it was only discovered":            {track(server, discovered).after(0, passes, testServer), false},
		"once the first is an API server":      {inUse().after(0, passes, prodUID), false},
		"once the first has returned a Status": {inUse().after(0, passes, status), false},
		"once the first wants a credential":    {inUse().after(0, passes, status401), false},
		"once a third is an API server":        {inUse().after(2, passes, prodUID).after(0, passes, testServer), false},
	} {
		effects, err := c.probe(1, passes, testServer)
		decision, _ := c.at[1].MayDial(new(Dial), c.now)
		if (err == nil) != c.want || (decision == Allow) != c.want || c.state(1) != Unverified || effects.TestServers {
			t.Errorf("%s: %v, decision %d, state %d, effects %+v", name, err, decision, c.state(1), effects)
		}
	}
	effects, _ := start().after(0, passes, testServer).probe(1, passes, testServer)
	want(t, "a warning at the first use", effects.TestServers, true)
}
