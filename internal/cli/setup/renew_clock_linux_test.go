package setup

import (
	"testing"
	"time"
)

func TestAWrongClockTakesNoHostDown(t *testing.T) {
	for _, offset := range []time.Duration{2 * time.Hour, -2 * Lifetime} {
		in := newInstallation(t)
		in.addUser(bastion1, "ci")
		r := must(in.install(bastion2, in.withClock(bastion1, in.bundleFor2(), offset)))
		if !in.hasValidCertificate(bastion2) || !in.hasUser(bastion2, "ci") || !mentions(r.Failures, "correct the clock") {
			t.Errorf("%v: %q", offset, r)
		}
	}
}

func TestACorrectedClockBlocksNoUpdate(t *testing.T) {
	in := newInstallation(t)
	must(in.install(bastion2, in.withClock(bastion1, in.bundleFor2(), 45*time.Minute)))
	ahead := in.read(bastion2, "tls.crt")
	if err := in.update(bastion1, false); err != nil || in.read(bastion2, "tls.crt") != ahead {
		t.Errorf("without changes: %v", err)
	}
	in.addUser(bastion1, "ci")
	if err := in.update(bastion1, false); err != nil || in.read(bastion2, "tls.crt") == ahead {
		t.Errorf("with a change: %v", err)
	}
}
