package identify

import (
	"crypto/x509"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestAnIdentityHasItsCertificatesAndTheirName(t *testing.T) {
	ca := pki.NewAuthority("ca")
	chain := []*x509.Certificate{ca.Issue("alice").Certificate, ca.Certificate}
	i := Identity{credentials: [maxCredentials]credential{&uidEntry{uid: 1}}}
	if got := i.Certificates(); got != nil {
		t.Errorf("without a certificate: %v", got)
	}
	i.credentials[1] = &certificate{leaf: chain[0], issuer: chain[1], chains: [][]*x509.Certificate{chain}}
	if name := NameOfCertificate(chain[0], chain[1]); !slices.Equal(i.Certificates(), chain) || !slices.Contains(i.CredentialNames(), name) {
		t.Errorf("%d certificates, and %s is not among %q", len(i.Certificates()), name, i.CredentialNames())
	}
}
