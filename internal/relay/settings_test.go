package relay

import (
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestFilesThatAreRefused(t *testing.T) {
	ca := fakeapi.NewCA(t)
	other := configOf(t, fakeapi.NewCA(t), "a").Relay
	for want, edit := range map[string]func(*gossip.Config){
		"no such file":                       func(c *gossip.Config) { c.Relay.CAFile += ".gone" },
		"does not contain a PEM certificate": func(c *gossip.Config) { c.Relay.CAFile = c.Relay.KeyFile },
		"cannot be used with its keyFile":    func(c *gossip.Config) { c.Relay.KeyFile = other.KeyFile },
		"does not verify under the CA":       func(c *gossip.Config) { c.Relay.CAFile = other.CAFile },
		"relay:b, or set gossip.nodeName":    func(c *gossip.Config) { c.NodeName = "b" },
		"extendedKeyUsage=serverAuth,clientAuth": func(c *gossip.Config) {
			*c = configOf(t, ca, "a", func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] })
		},
	} {
		c := configOf(t, ca, "a")
		edit(&c)
		if _, err := New(c, Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestExpiredCertificateDoesNotKeepAHostFromStarting(t *testing.T) {
	end := time.Now().Add(-time.Hour)
	s, err := Load(configOf(t, fakeapi.NewCA(t), "a", func(c *x509.Certificate) { c.NotBefore, c.NotAfter = end.Add(-time.Hour), end }))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Current(time.Now()); err == nil || s.Current(end.Add(-time.Minute)) != nil || s.expires.Expires.Unix() != end.Unix() {
		t.Errorf("now: %v; it expires at %v", err, s.expires)
	}
}

// A certificate begins before its CA's if it was backdated, or if the CA was renewed with the same key.
func TestExpiredCertificateThatIsOlderThanItsCADoesNotKeepAHostFromStarting(t *testing.T) {
	for name, left := range map[string]time.Duration{"valid": time.Hour, "expired": -time.Minute} {
		t.Run(name, func(t *testing.T) {
			s, err := Load(configOf(t, fakeapi.NewCA(t), "a", func(c *x509.Certificate) {
				c.NotBefore = time.Date(1960, time.January, 1, 0, 0, 0, 0, time.UTC)
				c.NotAfter = time.Now().Add(left)
			}))
			if err != nil {
				t.Fatal(err)
			}
			if err := s.Current(time.Now()); (err == nil) != (left > 0) {
				t.Errorf("Current: %v", err)
			}
		})
	}
}

func TestExpiredCADoesNotKeepAHostFromStarting(t *testing.T) {
	start := time.Now().Add(-48 * time.Hour)
	end := start.Add(24 * time.Hour)
	ca := &fakeapi.CA{Pair: pki.NewAuthority("relay", pki.From(start), pki.Until(end))}
	for name, offset := range map[string]time.Duration{"issued after the CA": time.Hour, "backdated": -time.Hour} {
		t.Run(name, func(t *testing.T) {
			s, err := Load(configOf(t, ca, "a", pki.From(start.Add(offset)), pki.Until(end.Add(time.Hour))))
			if err != nil {
				t.Fatal(err)
			}
			if err := s.Current(time.Now()); err == nil || s.expires.Expires.Unix() != end.Unix() {
				t.Errorf("now: %v; it expires at %v, want %v", err, s.expires, end)
			}
		})
	}
}
