package crl

import (
	"crypto/x509"
	"encoding/asn1"
	"slices"
)

// parseList parses a list of version 1 or 2 (RFC 5280, section 5). openssl ca -gencrl writes
// version 1 unless it has a crlnumber. Package x509 refuses that version, which differs only
// in having neither the field for the version nor extensions.
func parseList(der []byte) (*x509.RevocationList, error) {
	var list struct{ Signed, Algorithm, Signature asn1.RawValue }
	_, err := asn1.Unmarshal(der, &list)
	isVersion1 := err == nil && len(list.Signed.Bytes) > 0 && list.Signed.Bytes[0] != asn1.TagInteger
	if !isVersion1 {
		return x509.ParseRevocationList(der)
	}
	signed := list.Signed.FullBytes
	version2 := []byte{asn1.TagInteger, 1, 1}
	list.Signed.FullBytes = nil
	list.Signed.Bytes = slices.Concat(version2, list.Signed.Bytes)
	der, err = asn1.Marshal(list)
	if err != nil {
		return nil, err
	}
	parsed, err := x509.ParseRevocationList(der)
	if err != nil {
		return nil, err
	}
	parsed.RawTBSRevocationList = signed
	return parsed, nil
}
