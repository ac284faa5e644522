package balancer

import (
	"testing"
	"testing/synctest"
	"time"
)

// newPreferringPool returns a pool of the Ready members a, b and c, which prefers a.
func newPreferringPool() *Pool[string] {
	p := NewPool[string](DefaultConfig(), Options{})
	p.Set([]Member[string]{{ID: "a", Preferred: true}, {ID: "b"}, {ID: "c"}})
	return p
}

func TestHowLongAMemberIsAvoided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPreferringPool()
		for _, step := range []struct {
			name        string
			after, want int // in minutes
			why         AvoidReason
		}{
			{"a client has left", 0, 10, ClientLeft},
			{"that does not grow", 11, 10, ClientLeft},
			{"the first repeated errors", 1, 10, RepeatedErrors},
			{"more within the period", 9, 10, RepeatedErrors},
			{"more after it", 10, 40, RepeatedErrors},
			{"a client does not shorten it", 1, 39, ClientLeft},
			{"the third time", 39, 160, RepeatedErrors},
			{"the limit", 160 + 59, 160, RepeatedErrors},
			{"after a quiet hour", 160 + 60, 10, RepeatedErrors},
			{"it grows again", 10, 40, RepeatedErrors},
		} {
			time.Sleep(time.Duration(step.after) * time.Minute)
			equal(t, step.name, p.Avoid("a", step.why), time.Duration(step.want)*time.Minute)
		}
		p.StopAvoiding("a")
		equal(t, "after a repair", p.Avoid("a", RepeatedErrors), 10*time.Minute)
		equal(t, "an unknown member", p.Avoid("x", ClientLeft), time.Duration(0))
	})
}

func TestWhatTakesAClientToAnAvoidedPreferredMember(t *testing.T) {
	type pool = *Pool[string]
	for name, c := range map[string]struct {
		event   func(pool)
		returns bool
	}{
		"a fail-back":                   {pool.ReturnToPreferred, false},
		"the expiry of its binding":     {func(pool) { time.Sleep(9 * time.Minute) }, false},
		"10 of the member's 40 minutes": {func(pool) { time.Sleep(10 * time.Minute) }, true},
		"a failover":                    {func(p pool) { p.SetClass("b", Down) }, true},
		"a fail-back after a repair": {func(p pool) {
			p.StopAvoiding("a")
			p.ReturnToPreferred()
		}, true},
		"the removal of the others": {func(p pool) { p.Set([]Member[string]{{ID: "a", Preferred: true}}) }, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPreferringPool()
			time.Sleep(p.Avoid("a", RepeatedErrors))
			ask(p, Request{Key: "ann"})
			equal(t, "the move", p.Rebind("ann", "a", "b"), true)
			p.Avoid("a", RepeatedErrors)
			c.event(p)
			equal(t, name, ask(p, Request{Key: "ann"}) == "a", c.returns)
		})
	}
}
