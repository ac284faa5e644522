package crl

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"slices"
)

var (
	issuingDistributionPoint = asn1.ObjectIdentifier{2, 5, 29, 28} // of a list
	distributionPoints       = asn1.ObjectIdentifier{2, 5, 29, 31} // of a certificate
)

// scope is which of a CA's certificates a list is for, according to its issuing
// distribution point (RFC 5280, section 5.2.5). The zero value is all of them.
type scope struct {
	names     [][]byte // where the list is published, each in DER
	usersOnly bool     // the list does not cover CA certificates
}

var errDamagedScope = errors.New("its issuing distribution point cannot be read")

// scopeOf returns a list's scope. It refuses a list that could not confirm any client certificate as
// good.
func scopeOf(extensions []pkix.Extension) (s scope, err error) {
	at := slices.IndexFunc(extensions, func(e pkix.Extension) bool { return e.Id.Equal(issuingDistributionPoint) })
	if at < 0 {
		return s, nil
	}
	var point struct {
		Name            asn1.RawValue  `asn1:"optional,tag:0"`
		UsersOnly       bool           `asn1:"optional,tag:1"`
		AuthoritiesOnly bool           `asn1:"optional,tag:2"`
		Reasons         asn1.BitString `asn1:"optional,tag:3"`
		Indirect        bool           `asn1:"optional,tag:4"`
		AttributesOnly  bool           `asn1:"optional,tag:5"`
		Unknown         asn1.RawValue  `asn1:"optional"` // also catches a field that is out of order
	}
	switch _, err := asn1.Unmarshal(extensions[at].Value, &point); {
	case err != nil || point.Unknown.FullBytes != nil:
		return s, errDamagedScope
	case point.AuthoritiesOnly || point.AttributesOnly:
		return s, errors.New("it is not for the certificates of clients (issuing distribution point); use the complete list")
	case point.Reasons.Bytes != nil:
		return s, errors.New("it is only for some reasons of revocation (issuing distribution point); use the complete list")
	case point.Indirect:
		return s, errors.New("it also has certificates of other CAs (issuing distribution point); use a list for each CA")
	}
	s.usersOnly = point.UsersOnly
	if point.Name.FullBytes == nil {
		return s, nil
	}
	var names []asn1.RawValue
	if _, err := asn1.UnmarshalWithParams(point.Name.Bytes, &names, "tag:0"); err != nil {
		names = []asn1.RawValue{{FullBytes: point.Name.Bytes}} // one name, relative to the CA's name
	}
	for _, name := range names {
		s.names = append(s.names, name.FullBytes)
	}
	return s, nil
}

// covers reports whether the list would name c if c were revoked. A list does not say whether it is one
// partition of several, but in that case each certificate's distribution points name its partition.
func (s scope) covers(c *x509.Certificate) bool {
	if s.usersOnly && c.IsCA {
		return false
	}
	for _, e := range c.Extensions {
		if s.names != nil && e.Id.Equal(distributionPoints) {
			// In DER, a name includes its length: part/1 is not found in part/10.
			return slices.ContainsFunc(s.names, func(name []byte) bool { return bytes.Contains(e.Value, name) })
		}
	}
	return true
}
