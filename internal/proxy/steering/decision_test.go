package steering

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func TestDecideComparison(t *testing.T) {
	type (
		in    = Input
		round = comparisonRound
		do    = Actions
	)
	a, b, ab := []string{"a"}, []string{"b"}, []string{"a", "b"}
	for name, c := range map[string]struct {
		before round
		age    time.Duration // of the errors in before
		paused time.Duration // what is left of a pause
		in     in
		do     do
		after  round
		pause  time.Duration
	}{
		"an error is compared at once": {
			in: in{Upstream: "a", Others: b, Resendable: true}, do: do{Resend: true}, after: round{failed: a}},
		"a server that is alone has not failed with all others": {
			in: in{Upstream: "a", Resendable: true}, do: do{Resend: true}, after: round{failed: a}},
		"a write's error is only remembered": {
			in: in{Upstream: "a", Others: b}, after: round{failed: a}},
		"a third server is tried": {
			before: round{failed: a}, in: in{Upstream: "b", Others: []string{"a", "c"}, Resendable: true},
			do: do{Resend: true}, after: round{failed: ab}},
		"a steered request's error is final": {
			before: round{failed: a, steer: true},
			in:     in{Upstream: "b", Others: []string{"a", "c"}, Resendable: true, Steered: true},
			after:  round{failed: ab, steer: true}},
		"errors at all servers pause the kind": {
			before: round{failed: a, steer: true, rescues: 4}, age: 29 * time.Second,
			in: in{Upstream: "b", Others: a, Resendable: true}, pause: 30 * time.Second},
		"a server whose error is old is tried again": {
			before: round{failed: a, steer: true, moved: true}, age: 30 * time.Second,
			in: in{Upstream: "b", Others: a, Resendable: true}, do: do{Resend: true}, after: round{failed: b}},
		"an error does not extend a pause": {
			paused: time.Second, in: in{Upstream: "a", Others: b, Resendable: true}, pause: time.Second},
		"nothing is steered in a pause": {
			paused: time.Second, in: in{Event: EventNotRescued}, pause: time.Second},
		"a request that was not rescued steers": {
			before: round{failed: a}, in: in{Event: EventNotRescued}, after: round{failed: a, steer: true}},
		"a steered request's 404 steers the next": {
			before: round{failed: a, steer: true}, age: 29 * time.Second,
			in: in{Event: EventSteeredInVain, ClientError: true}, after: round{failed: a, steer: true}},
		"but not for long": {
			before: round{failed: a, steer: true}, age: 30 * time.Second,
			in: in{Event: EventSteeredInVain, ClientError: true}, after: round{failed: a}},
		"its other failures end the steering": {
			before: round{failed: a, steer: true}, in: in{Event: EventSteeredInVain}, after: round{failed: a}},
		"unless steering has already helped": {
			before: round{failed: a, steer: true, moved: true}, in: in{Event: EventSteeredInVain},
			after: round{failed: a, steer: true, moved: true}},
		"a success at a server that had failed ends the round": {
			before: round{failed: a, rescues: 4}, in: in{Event: EventSuccess, Upstream: "a", mayMove: true}},
		"an ordinary success elsewhere changes nothing": {
			before: round{failed: a, rescues: 4}, in: in{Event: EventSuccess, Upstream: "b", mayMove: true},
			after: round{failed: a, rescues: 4}},
		"the fourth rescue is counted": {
			before: round{failed: a, rescues: 3}, in: in{Event: EventSuccess, Upstream: "b", Rescued: true, mayMove: true},
			do: do{Rescued: true}, after: round{failed: a, rescues: 4}},
		"the fifth rescue moves": {
			before: round{failed: a, rescues: 4}, in: in{Event: EventSuccess, Upstream: "b", Rescued: true, mayMove: true},
			do: do{Rescued: true, Move: true}, after: round{failed: a, rescues: 5, steer: true, moved: true}},
		"a client that has just moved is steered instead": {
			before: round{failed: a, rescues: 4}, in: in{Event: EventSuccess, Upstream: "b", Rescued: true},
			do: do{Rescued: true}, after: round{failed: a, rescues: 5, steer: true}},
		"one steered success moves": {
			before: round{failed: a, steer: true}, in: in{Event: EventSuccess, Upstream: "b", Steered: true, mayMove: true},
			do: do{Move: true}, after: round{failed: a, steer: true, moved: true}},
		"a sticky client that has come back moves again": {
			before: round{failed: a, steer: true, moved: true},
			in:     in{Event: EventSuccess, Upstream: "b", Steered: true, mayMove: true, Sticky: true},
			do:     do{Move: true}, after: round{failed: a, steer: true, moved: true}},
		"under other policies, a kind moves once": {
			before: round{failed: a, steer: true, moved: true},
			in:     in{Event: EventSuccess, Upstream: "b", Steered: true, mayMove: true},
			after:  round{failed: a, steer: true, moved: true}},
	} {
		t.Run(name, func(t *testing.T) {
			c.in.Now = time.Unix(1e9, 0)
			got, h := decideComparison(c.in, kindHistory{
				errorTimes: map[string]time.Time{"a": c.in.Now.Add(-c.age)}, pausedUntil: c.in.Now.Add(c.paused),
				lastErrorAt: c.in.Now.Add(-c.age), comparisonRound: c.before,
			})
			if pause := h.pausedUntil.Sub(c.in.Now); !cmp.Equal(got, c.do) || pause != c.pause {
				t.Errorf("got %+v and a pause of %v, want %+v and %v", got, pause, c.do, c.pause)
			}
			if diff := cmp.Diff(c.after, h.comparisonRound, cmp.AllowUnexported(round{}), cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("the round (-want +got):\n%s", diff)
			}
		})
	}
}
