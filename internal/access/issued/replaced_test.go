package issued

import (
	"maps"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

func TestOnlyUnexpiredCertificatesWithALaterOneAreReplaced(t *testing.T) {
	now := time.Now()
	issued := func(name, commonName string, age time.Duration) Certificate {
		return Certificate{Name: name, CommonName: commonName, IssuedAt: now.Add(-age), ExpiresAt: now.Add(time.Hour - age)}
	}
	got := Replaced([]Certificate{
		issued("latest", "ann", 0), issued("earlier", "ann", time.Minute), issued("expired", "ann", 2*time.Hour),
		issued("only", "ben", time.Minute),
	}, now)
	if !maps.Equal(got, map[string]bool{"earlier": true}) {
		t.Errorf("replaced are %v", got)
	}
}

func TestACutoffCoversACertificateOnRecord(t *testing.T) {
	ca, err := authority.New()
	if err != nil {
		t.Fatal(err)
	}
	start := time.Now().Truncate(time.Second)
	pair, err := ca.ClientFrom(start, "ann", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	c, err := Keep(t.TempDir(), "ann", pair.Certificate)
	if err != nil {
		t.Fatal(err)
	}
	_, issuer := c.Chain()
	for at, want := range map[time.Time]bool{start: false, start.Add(time.Second): true} {
		if got := c.CoveredBy(revocable.Cutoff{Holder: revocable.HolderOf("ann", issuer), Time: at}.Name().String()); got != want {
			t.Errorf("a cutoff %v after its start covers it: %t", at.Sub(start), got)
		}
	}
}
