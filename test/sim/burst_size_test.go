//go:build slow && !race

// The race detector would only make thousands of handshakes slow.

package sim

import "testing"

func TestAThousandReadsOutliveTheirServer(t *testing.T) {
	for _, death := range []string{busyServerCrashes, busyServerFreezes, busyHostIsKilled} {
		t.Run(death, func(t *testing.T) {
			r := runScenario(t, burstScenario(death, 1000, false))
			if r.print(death); len(r.findings) > 0 || r.good < 1000 {
				t.Errorf("%d findings and %d good answers", len(r.findings), r.good)
			}
		})
	}
}
