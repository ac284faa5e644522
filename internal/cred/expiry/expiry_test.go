package expiry

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestExpiryOfSeveralCertificates(t *testing.T) {
	early := time.Now().Add(time.Hour).Truncate(time.Second)
	late := early.Add(time.Hour)
	issuer := pki.NewAuthority("issuer", pki.Until(early))
	leaf := issuer.Issue("leaf", pki.Until(late))
	both := []*x509.Certificate{leaf.Certificate, issuer.Certificate}
	for name, c := range map[string]struct {
		got  Dates
		want time.Time
	}{
		"a chain expires with its issuer": {Chain([][]byte{leaf.Raw, issuer.Raw}), early},
		"a malformed chain has no expiry": {Chain([][]byte{{1, 2}}), time.Time{}},
		"the first of two":                {First(both), early},
		"the last of two":                 {Last(both), late},
		"the last of none":                {Last(nil), time.Time{}},
	} {
		if !c.got.Expires.Equal(c.want) {
			t.Errorf("%s: %v, want %v", name, c.got, c.want)
		}
	}
}

func TestACertificateIsDueOnlyAfterItsAutomaticRenewalHasFailed(t *testing.T) {
	const day = 24 * time.Hour
	end := time.Unix(2000000000, 0)
	for lifetime, ahead := range map[time.Duration]time.Duration{
		day: 6 * time.Hour, 6 * day: 36 * time.Hour, 90 * day: 22*day + 12*time.Hour, 365 * day: 30 * day, 3650 * day: 30 * day,
	} {
		d := Of(&x509.Certificate{NotBefore: end.Add(-lifetime), NotAfter: end})
		if d.IsDue(end.Add(-ahead)) || !d.IsDue(end.Add(-ahead+time.Second)) {
			t.Errorf("with a lifetime of %v, it is due %v ahead, want %v", lifetime, end.Sub(d.Due), ahead)
		}
	}
}

func TestAChainIsDueWithItsIssuerAlthoughTheLeafExpiresFirst(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Unix(2000000000, 0)
	leaf := &x509.Certificate{NotBefore: now, NotAfter: now.Add(day)}
	issuer := &x509.Certificate{NotBefore: now.Add(-365 * day), NotAfter: now.Add(10 * day)}
	if d := First([]*x509.Certificate{leaf, issuer}); !d.IsDue(now) || !d.Expires.Equal(leaf.NotAfter) {
		t.Errorf("the chain is due at %v and expires at %v", d.Due, d.Expires)
	}
}

func TestNotice(t *testing.T) {
	const day = 24 * time.Hour
	end := time.Unix(2000000000, 0)
	for start, want := range map[time.Time]time.Duration{
		{}: 7 * day, end.Add(-90 * day): 9 * day, end.Add(-365 * day): 30 * day,
	} {
		if got := Notice(start, end); got != want {
			t.Errorf("valid from %v: %v, want %v", start, got, want)
		}
	}
}
