package identify

import (
	"crypto/x509"
	"slices"
)

// NameOfCertificate returns the name under which a client certificate is audited and revoked.
func NameOfCertificate(leaf, issuer *x509.Certificate) string {
	return (&certificate{leaf: leaf, issuer: issuer}).id()
}

// Certificates returns the client's certificate, followed by the CA certificates of its verified chain.
// It returns nil if the client has presented none.
func (i *Identity) Certificates() []*x509.Certificate {
	for _, e := range i.credentials {
		if c, is := e.(*certificate); is {
			return slices.Concat(c.chains...)
		}
	}
	return nil
}
