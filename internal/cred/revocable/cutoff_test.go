package revocable

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"time"
)

func TestACutoffCoversTheEarlierCertificatesOfOneHolder(t *testing.T) {
	// State files have this name, so it must not change.
	const name = "certificate:202701081504552bd806c97f0e00af1a1fc3328fa763a9@6959097"
	ca := &x509.Certificate{RawSubjectPublicKeyInfo: []byte("ca")}
	at := time.Date(2027, 1, 8, 15, 4, 55, 0, time.UTC)
	if got := (Cutoff{HolderOf("alice", ca), at.In(time.FixedZone("", 3600))}).Name(); got != name+"0" {
		t.Errorf("the name is %s", got)
	}
	cutoff, ok := CutoffOf(name + "0")
	if !ok || !cutoff.Holder.Has("alice") || cutoff.Holder.Has("Alice") {
		t.Fatalf("%+v, %t", cutoff, ok)
	}
	for what, c := range map[string]struct {
		commonName string
		start      time.Time
		ca         *x509.Certificate
		want       bool
	}{
		"an earlier one":    {"alice", at.Add(-time.Second), ca, true},
		"one from its time": {"alice", at, ca, false},
		"another user's":    {"bob", at.Add(-time.Second), ca, false},
		"another CA's":      {"alice", at.Add(-time.Second), &x509.Certificate{}, false},
	} {
		leaf := &x509.Certificate{Subject: pkix.Name{CommonName: c.commonName}, NotBefore: c.start}
		if got := cutoff.Covers(leaf, c.ca); got != c.want {
			t.Errorf("it covers %s: %t", what, got)
		}
	}
	for _, other := range []Name{name, name + "x", "certificate:1f@69590970", "certificate:202713081504552bd806c97f0e00af1a1fc3328fa763a9@69590970", "alice"} {
		if _, is := CutoffOf(other); is {
			t.Errorf("%s is a cutoff", other)
		}
	}
}
