package verify

import (
	"errors"
	"testing"

	"github.com/kuberelay/kuberelay/health"
)

var testServer = reply{failure: health.IdentityError{Withheld: true, Unfamiliar: true, Generic: true}}

func TestAWebServerThatIsFirstInTheListGivesWayToAnAPIServer(t *testing.T) {
	for _, api := range []reply{prodUID, {failure: health.IdentityError{Withheld: true, Kubernetes: true}}} {
		f := track(Address{Primary: true, ByName: true, NamedAgain: true}, configured).after(0, passes, testServer).after(1, passes, api)
		want(t, "the API server", f.state(1), Verified)
		f.at[1].SetDown(true)
		if _, err := f.probe(0, passes, testServer); err == nil {
			t.Error("the web server is used while the API server is down")
		}
	}
}

func TestTestServersAreUsedWhileTheFirstInTheListFails(t *testing.T) {
	first := Address{Primary: true, ByName: true, NamedAgain: true}
	for _, f := range []*fixture{
		track(first, configured).after(0, refused, noReply),
		track(first, configured).after(0, passes, status500).advance(primaryGrace).after(0, passes, status500),
	} {
		_, err := f.probe(1, passes, testServer)
		want(t, "the error of a test server", err, nil)
		effects, _ := f.advance(readRetryInterval).probe(0, passes, prodUID)
		want(t, "a warning at the end", effects.NoTestServers, true)
		_, err = f.probe(1, passes, testServer)
		want(t, "it is used after the first has responded as an API server", err == nil, false)
	}
}

func TestAFailingServerDoesNotWaitForATestServersUID(t *testing.T) {
	_, err := track(Address{Primary: true, ByName: true, NamedAgain: true}, configured).after(0, passes, testServer).probe(1, passes, status500)
	want(t, "the error is its own", errors.Is(err, health.ErrIdentityUnknown), true)
}

// An HTTP/1.0 server closes each connection, which ends a verification.
func TestATestServerStaysOneThroughClosedConnectionsAndErrors(t *testing.T) {
	f := track(server, configured).after(0, passes, testServer).after(1, passes, testServer)
	f.at[1].Invalidate(f.now)
	decision, _ := f.after(1, passes, status500).at[1].MayDial(new(Dial), f.now)
	want(t, "a dial", decision, Allow)
}

func TestWhenANamedTestServerIsUsed(t *testing.T) {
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
