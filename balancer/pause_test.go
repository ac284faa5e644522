package balancer

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAPausedMemberGetsOnlyClientsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(PolicySticky, Ready, Ready, Suspect)
		client, own := Request{Key: "alice"}, Request{Key: "alice", Own: true}
		bound := picked(t, p, client)
		other := map[string]string{"a": "b", "b": "a"}[bound]

		p.Pause(bound, 8*time.Second)
		p.Pause(bound, time.Second) // does not shorten the pause
		equal(t, "kuberelay's own request", picked(t, p, own), other)
		equal(t, "the client's request", picked(t, p, client), bound)
		equal(t, "all are paused", p.AllPausedFor(nil), false)
		if a, ok := p.Hedge(Request{Tried: []string{other}}, 1); ok {
			t.Errorf("a hedge goes to %s", a.ID())
		}

		p.Pause(other, time.Hour)
		synctest.Sleep(8*time.Second - 1)
		equal(t, "all are paused", p.AllPausedFor(nil), true)
		if a, ok := p.Pick(own); ok {
			t.Errorf("kuberelay's own request goes to %s", a.ID())
		}

		synctest.Sleep(1)
		equal(t, "kuberelay's own request after the pause", picked(t, p, own), bound)
		equal(t, "the long pause lasts", p.PausedFor(other, nil), true)
		synctest.Sleep(maxPause)
		equal(t, "the long pause lasts after a minute", p.PausedFor(other, nil), false)
	})
}

func TestAnEmptyPoolIsNotPaused(t *testing.T) {
	p := newTestPool(PolicySticky, Down)
	p.Pause("unknown", time.Second)
	equal(t, "paused", p.PausedFor("unknown", nil) || p.AllPausedFor(nil), false)
}

func TestAPauseForOneClientLeavesTheOthersAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(PolicySticky, Ready, Ready)
		var batch, alice Claim
		expect := func(who string, c *Claim, paused bool) {
			t.Helper()
			picked(t, p, Request{Claim: c}) // the client's own request passes, and earns a hedge
			_, resumed := p.Pick(Request{Own: true, Claim: c})
			_, hedged := p.Hedge(Request{Tried: []string{"a"}, Claim: c}, 1)
			if resumed == paused || hedged == paused || p.PausedFor("a", c) != paused || p.AllPausedFor(c) != paused {
				t.Errorf("%s: resumed %t, hedged %t, want paused: %t", who, resumed, hedged, paused)
			}
		}
		for _, id := range []string{"a", "b", "unknown"} {
			p.PauseFor(id, &batch, time.Hour)
			p.PauseFor(id, &batch, time.Second)
		}
		synctest.Sleep(maxPause - 1)
		expect("the throttled client", &batch, true)
		expect("another client", &alice, false)
		expect("a lookup", nil, false)
		synctest.Sleep(1)
		expect("the throttled client after a minute", &batch, false)
		p.Pause("a", time.Second)
		p.Pause("b", time.Second)
		expect("any client of paused servers", &alice, true)
	})
}
