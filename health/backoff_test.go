package health

import (
	"testing"
	"time"
)

// Each probe with a refused credential is an event in the server's audit log.
func TestAServerThatRefusesTheCredentialIsProbedRarely(t *testing.T) {
	start := time.Unix(1_000_000, 0)
	m := newStateMachine(target("a", Suspect), DefaultConfig(), start)
	probes := 0
	for now := start; now.Sub(start) < 2*time.Minute; now = now.Add(m.nextDelay(now, 0)) {
		m.sample(Credential, nil, explanation{}, now, now, siblings{})
		probes++
	}
	if probes > 10 {
		t.Errorf("%d probes in two minutes, want 10 at most", probes)
	}
}
