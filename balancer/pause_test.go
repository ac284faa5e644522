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
		equal(t, "all are paused", p.AllPaused(), false)
		if a, ok := p.Hedge(Request{Tried: []string{other}}, 1); ok {
			t.Errorf("a hedge goes to %s", a.ID())
		}

		p.Pause(other, time.Hour)
		pass(8*time.Second - 1)
		equal(t, "all are paused", p.AllPaused(), true)
		if a, ok := p.Pick(own); ok {
			t.Errorf("kuberelay's own request goes to %s", a.ID())
		}

		pass(1)
		equal(t, "kuberelay's own request after the pause", picked(t, p, own), bound)
		equal(t, "the long pause lasts", p.Paused(other), true)
		pass(maxPause)
		equal(t, "the long pause lasts after a minute", p.Paused(other), false)
	})
}

func TestNoMemberIsNoPause(t *testing.T) {
	p := newTestPool(PolicySticky, Down)
	p.Pause("unknown", time.Second)
	equal(t, "paused", p.Paused("unknown") || p.AllPaused(), false)
}
