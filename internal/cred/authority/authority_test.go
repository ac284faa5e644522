package authority

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func leaf(p Pair) *x509.Certificate { return must(tls.X509KeyPair(p.Certificate, p.Key)).Leaf }

// roles returns what a certificate is accepted as, by the rules of clients, listeners and relays.
func roles(a *Authority, c *x509.Certificate) string {
	valid := func(name string, use x509.ExtKeyUsage) bool {
		roots := x509.NewCertPool()
		roots.AddCert(a.certificate)
		_, err := c.Verify(x509.VerifyOptions{Roots: roots, DNSName: name, KeyUsages: []x509.ExtKeyUsage{use}})
		return err == nil
	}
	var all []string
	if valid("a.example.org", x509.ExtKeyUsageServerAuth) {
		all = append(all, "listener")
	}
	if valid("", x509.ExtKeyUsageClientAuth) && c.Subject.String() != "" {
		all = append(all, "client")
	}
	if valid("", x509.ExtKeyUsageServerAuth) && valid("", x509.ExtKeyUsageClientAuth) && len(c.URIs) == 1 && c.URIs[0].String() == "kuberelay:relay:a.example.org" {
		all = append(all, "relay")
	}
	return strings.Join(all, ", ")
}

func TestACertificateHasOneRoleAndKeepsItWhenRenewed(t *testing.T) {
	a, other := must(New()), must(New())
	for role, pair := range map[string]Pair{
		"listener": must(a.Listener([]string{"a.example.org", "10.0.0.1", "10.0.0.1"}, time.Hour)),
		"client":   must(a.Client("a.example.org", time.Hour)),
		"relay":    must(a.Relay("a.example.org", time.Hour)),
	} {
		old := leaf(pair)
		renewed := leaf(Pair{must(a.Renew(old, HostLifetime)), pair.Key})
		reissued := leaf(must(a.Reissue(old, time.Hour)))
		if string(reissued.RawSubjectPublicKeyInfo) == string(old.RawSubjectPublicKeyInfo) || !Generated(reissued.Issuer) || Generated(reissued.Subject) {
			t.Errorf("the reissued certificate of a %s has the old key, or its authority is not recognised", role)
		}
		for _, c := range []*x509.Certificate{old, renewed, reissued} {
			if got := roles(a, c); got != role || !a.Issued(c) || other.Issued(c) || SelfSigned(c) || c.IsCA {
				t.Errorf("the certificate of a %s is accepted as %q", role, got)
			}
		}
		if time.Until(renewed.NotAfter) < HostLifetime-time.Hour || renewed.Subject.String() != old.Subject.String() {
			t.Errorf("%s: renewed as %s until %v", role, renewed.Subject, renewed.NotAfter)
		}
	}
}

func TestASelfSignedCertificateBecomesOnlyAListeners(t *testing.T) {
	a, own := must(New()), must(New()).certificate // has a subject and no restriction of its use, like one of openssl req -x509
	own.DNSNames = []string{"a.example.org"}
	chain, _ := pem.Decode(must(a.Renew(own, time.Hour)))
	if got := roles(a, must(x509.ParseCertificate(chain.Bytes))); got != "listener" {
		t.Errorf("the certificate is accepted as %q", got)
	}
}

func TestNoCertificateOutlastsItsAuthority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := must(New())
		time.Sleep(Lifetime - time.Hour)
		if c := leaf(must(a.Relay("a", HostLifetime))); !c.NotAfter.Equal(a.Expires()) {
			t.Errorf("expires at %v, and the authority at %v", c.NotAfter, a.Expires())
		}
		time.Sleep(time.Hour)
		if _, err := a.Relay("a", HostLifetime); err == nil || !strings.Contains(err.Error(), "CA expired") {
			t.Errorf("got %v", err)
		}
	})
}

func TestLoad(t *testing.T) {
	a, dir := must(New()), t.TempDir()
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write(CertFile, a.Pair().Certificate)
	if _, err := Load(dir); !errors.Is(err, ErrNoKey) {
		t.Errorf("without a key: %v", err)
	}
	key := write(KeyFile, must(New()).Pair().Key)
	if _, err := Load(dir); err == nil || !strings.Contains(err.Error(), "are not a CA certificate and its key") {
		t.Errorf("with another key: %v", err)
	}
	write(KeyFile, a.Pair().Key)
	pair := must(must(Load(dir)).Listener([]string{"localhost"}, time.Hour))
	chain := must(ReadChain(write("tls.pem", append(pair.Key, pair.Certificate...))))
	if len(chain) != 2 || !a.Issued(chain[0]) || !SelfSigned(chain[1]) {
		t.Errorf("the chain has %d certificates, want the listener's and the authority's", len(chain))
	}
	for _, path := range []string{key, key + ".missing", write("bad.crt", []byte("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"))} {
		if _, err := ReadChain(path); err == nil {
			t.Errorf("%s was read as a chain", path)
		}
	}
}

// The CA's key has another form, which is a stored format, by which hosts add finds it in other files.
func TestIssuedKeysHaveTheFormThatJavaReads(t *testing.T) {
	a := must(New())
	for want, key := range map[string][]byte{"EC PRIVATE KEY": must(a.Client("ann", time.Hour)).Key, "PRIVATE KEY": a.Pair().Key} {
		if block, _ := pem.Decode(key); block.Type != want {
			t.Errorf("a key has the label %s, want %s", block.Type, want)
		}
	}
}
