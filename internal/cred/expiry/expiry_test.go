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
	for name, c := range map[string]struct{ got, want time.Time }{
		"a chain expires with its issuer": {Chain([][]byte{leaf.Raw, issuer.Raw}), early},
		"a malformed chain has no expiry": {Chain([][]byte{{1, 2}}), time.Time{}},
		"the first of two":                {First(both), early},
		"the last of two":                 {Last(both), late},
		"the last of none":                {Last(nil), time.Time{}},
	} {
		if !c.got.Equal(c.want) {
			t.Errorf("%s: %v, want %v", name, c.got, c.want)
		}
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
