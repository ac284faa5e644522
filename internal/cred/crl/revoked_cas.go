package crl

import (
	"bytes"
	"crypto/x509"
	"slices"
)

// findRevokedCAs finds the CAs that are themselves revoked. They are trust anchors, so a verified chain does
// not include their issuers.
func (l *Lists) findRevokedCAs(authorities []*x509.Certificate) error {
	for _, a := range authorities {
		for _, list := range l.All {
			if !issuedBy(a, list.authority) {
				continue
			}
			switch {
			case list.revokes(a):
				l.revokedCAs = append(l.revokedCAs, a)
			case !list.scope.covers(a) && l.listOf(a) != list:
				return list.uncovered(a)
			}
		}
	}
	l.inheritRevocations(authorities)
	return nil
}

// inheritRevocations also revokes each CA whose issuers are all revoked. A CA has several issuers if the key
// that signed it has been reissued or cross-signed.
func (l *Lists) inheritRevocations(authorities []*x509.Certificate) {
	for i := 0; i < len(l.revokedCAs); i++ { // the list grows
		for _, a := range authorities {
			if l.isRevokedCA(a) || !issuedBy(a, l.revokedCAs[i]) {
				continue
			}
			goodIssuer := func(c *x509.Certificate) bool { return !l.isRevokedCA(c) && issuedBy(a, c) }
			if !slices.ContainsFunc(authorities, goodIssuer) {
				l.revokedCAs = append(l.revokedCAs, a)
			}
		}
	}
}

func (l *Lists) isRevokedCA(c *x509.Certificate) bool {
	return slices.ContainsFunc(l.revokedCAs, c.Equal)
}

func issuedBy(c, issuer *x509.Certificate) bool {
	return bytes.Equal(c.RawIssuer, issuer.RawSubject) && c.CheckSignatureFrom(issuer) == nil
}
