package health

import (
	"testing"
	"time"
)

func TestOnlyFailuresOfLivezInARowMakeAServerDown(t *testing.T) {
	for name, test := range map[string]struct {
		samples string // p passes, and f fails both /readyz and /livez
		want    State
	}{
		"three in a row":            {"fff", Down},
		"three with a pass between": {"ffpf", Degraded},
	} {
		now := time.Now()
		m := newStateMachine(target("a", Ready), Config{HealthyThreshold: 1, UnhealthyThreshold: 3}, now)
		for _, sample := range test.samples {
			now = now.Add(time.Second)
			others := siblings{usable: true, responses: []probeResponse{{kind: Pass, started: now}}}
			if sample == 'p' {
				m.sample(Pass, nil, explanation{}, now, now, others)
				continue
			}
			m.sample(NotReady, []string{"log"}, explanation{}, now, now, others)
			m.sampleLiveness(false, "", now, others)
		}
		if m.state != test.want {
			t.Errorf("%s: the server is %s, want %s", name, m.state, test.want)
		}
	}
}
