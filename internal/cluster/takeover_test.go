package cluster

import (
	"testing"

	"github.com/kuberelay/kuberelay/balancer"
)

func TestWhichServerCanTakeOver(t *testing.T) {
	type answers struct{ requests, streams, reference bool }
	for name, c := range map[string]struct {
		change func(*candidate)
		want   answers
	}{
		"a healthy one":                {func(*candidate) {}, answers{true, true, true}},
		"one that is not READY":        {func(s *candidate) { s.ready = false }, answers{}},
		"one on standby":               {func(s *candidate) { s.standby = true }, answers{}},
		"one that is leaving":          {func(s *candidate) { s.leaving, s.drained = true, true }, answers{}},
		"one whose dial has timed out": {func(s *candidate) { s.dialTimedOut = true }, answers{false, true, true}},
		"a drained one":                {func(s *candidate) { s.drained = true }, answers{requests: true}},
		"a paused one":                 {func(s *candidate) { s.paused = true }, answers{true, false, true}},
		"one with an open breaker":     {func(s *candidate) { s.breaker = balancer.BreakerOpen }, answers{requests: true}},
		"one with a half-open breaker": {func(s *candidate) { s.breaker = balancer.BreakerHalfOpen }, answers{requests: true, streams: true}},
		"another route to the server":  {func(s *candidate) { s.SameServer = true }, answers{true, true, false}},
	} {
		s := candidate{ready: true, breaker: balancer.BreakerClosed}
		c.change(&s)
		if got := (answers{s.takesRequests(), s.takesStreams(), s.isReference()}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
