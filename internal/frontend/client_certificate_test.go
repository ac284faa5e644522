package frontend

import (
	"crypto/x509"
	"os"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestOnlyClientCertificatesOfTheAuthoritiesAreTrusted(t *testing.T) {
	dir, ca, now := t.TempDir(), pki.NewAuthority("ca"), time.Now()
	files := config.ListenerTLS{CertFile: dir + "/tls.crt", KeyFile: dir + "/tls.key", ClientCAFile: dir + "/ca.crt"}
	writePair(t, files.CertFile, files.KeyFile, "listener")
	if err := os.WriteFile(files.ClientCAFile, ca.PEM, 0o600); err != nil {
		t.Fatal(err)
	}
	between := ca.Issue("between", func(c *x509.Certificate) {
		c.IsCA, c.BasicConstraintsValid, c.KeyUsage = true, true, x509.KeyUsageCertSign
	})
	namesake, alice, past := pki.NewAuthority("ca"), ca.Issue("alice"), pki.Until(now.Add(-time.Hour))
	trusted := func(files *config.ListenerTLS, chain ...*pki.Pair) (is bool) {
		var presented []*x509.Certificate
		for _, p := range chain {
			presented = append(presented, p.Certificate)
		}
		s := &Service{EndCertificates: func(trusted func([]*x509.Certificate) bool) { is = trusted(presented) }}
		if files != nil {
			var err error
			if s.Certificates, err = openCertificates(*files, nil); err != nil {
				t.Fatal(err)
			}
		}
		s.endUntrusted()
		return is
	}
	for name, tc := range map[string]struct {
		chain []*pki.Pair
		want  bool
	}{
		"of the authority":                      {[]*pki.Pair{alice}, true},
		"through an intermediate":               {[]*pki.Pair{between.Issue("alice"), between}, true},
		"expired, which identify reports":       {[]*pki.Pair{ca.Issue("alice", past)}, true},
		"not valid yet, which identify reports": {[]*pki.Pair{ca.Issue("alice", pki.From(now.Add(time.Hour)))}, true},
		"without its intermediate":              {[]*pki.Pair{between.Issue("alice")}, false},
		"with its own authority of that name":   {[]*pki.Pair{namesake.Issue("alice"), namesake}, false},
		"expired, and of another authority":     {[]*pki.Pair{namesake.Issue("alice", past), ca}, false},
		"signed by a client":                    {[]*pki.Pair{alice.Issue("bob"), alice}, false},
		"a server's":                            {[]*pki.Pair{ca.Issue("alice", pki.Server("localhost"))}, false},
	} {
		if got := trusted(&files, tc.chain...); got != tc.want {
			t.Errorf("%s: trusted is %t", name, got)
		}
	}
	if files.ClientCAFile = ""; trusted(&files, alice) || trusted(nil, alice) {
		t.Error("a listener without authorities trusts a certificate")
	}
}
