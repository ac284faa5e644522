//go:build slow && !race

package setup

import (
	"bytes"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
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

func TestAHostThatJoinsWarnsOfAWrongClock(t *testing.T) {
	in := newInstallation(t)
	bundle := in.withClock(bastion1, in.bundleFor2(), 2*time.Hour)
	if joined, err := join(t, bundle, t.TempDir()); err != nil || !mentions(joined.Warnings, "correct the clock") {
		t.Error(joined.Warnings, err)
	}
}

func TestANewCAFromAWrongClock(t *testing.T) {
	for offset, taken := range map[time.Duration]bool{2 * time.Hour: false, -2 * time.Hour: true} {
		in := newInstallation(t)
		must(Renew(t.Context(), RenewOptions{Config: in.on(bastion1), NewAuthority: true}))
		ca := in.caOf(bastion1)
		redated := string(ca.RedateFrom(ca.Certificate, ca.NotBefore.Add(offset)))
		write(t, in.path(bastion1, authority.CertFile), redated)
		bundle := in.bundleFor2()
		_, err := Renew(t.Context(), RenewOptions{Config: in.on(bastion2), Bundle: bytes.NewReader(bundle), NewAuthority: true})
		if (in.read(bastion2, authority.CertFile) == redated) != taken || mentions(err, "correct the clock") == taken {
			t.Errorf("%v: %v", offset, err)
		}
	}
}
