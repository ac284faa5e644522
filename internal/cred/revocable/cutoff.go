package revocable

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"strings"
	"time"
)

// Cutoff stands for all certificates of one CA and common name whose validity begins before a time. Its revocation
// refuses them without knowing their serial numbers.
//
// Its name has the form of a certificate's, so that v0.15.0 stores it and passes it on. In place of the serial
// number are the digits of the time in UTC, and a hash of the common name. That is longer than RFC 5280 allows for
// a serial number, so no certificate has such a name.
type Cutoff struct {
	Holder Holder
	Time   time.Time // in whole seconds
}

// Holder identifies the certificates that one CA issues for one common name.
type Holder struct {
	commonName [16]byte // the beginning of its SHA-256
	ca         [4]byte  // the beginning of the SHA-256 of the public key
}

// HolderOf returns the holder of a CA's certificates for a common name.
func HolderOf(commonName string, ca *x509.Certificate) Holder {
	key := sha256.Sum256(ca.RawSubjectPublicKeyInfo)
	return Holder{hashOfName(commonName), [4]byte(key[:])}
}

func hashOfName(commonName string) [16]byte {
	sum := sha256.Sum256([]byte(commonName))
	return [16]byte(sum[:])
}

// Has reports whether the holder has a common name.
func (h Holder) Has(commonName string) bool { return h.commonName == hashOfName(commonName) }

const cutoffLayout = "20060102150405"

// Name returns the name under which the cutoff is revoked.
func (c Cutoff) Name() Name {
	serial := c.Time.UTC().Format(cutoffLayout) + hex.EncodeToString(c.Holder.commonName[:])
	return OfCredential(Certificate, serial+"@"+hex.EncodeToString(c.Holder.ca[:]))
}

// CutoffOf is the inverse of [Cutoff.Name]. ok is false for any other name.
func CutoffOf(n Name) (c Cutoff, ok bool) {
	kind, id, _ := n.Credential()
	serial, ca, _ := strings.Cut(id, "@")
	digits := len(cutoffLayout)
	if kind != Certificate || len(serial) != digits+2*len(c.Holder.commonName) || len(ca) != 2*len(c.Holder.ca) {
		return Cutoff{}, false
	}
	raw, notHex := hex.DecodeString(serial[digits:] + ca)
	at, notTime := time.Parse(cutoffLayout, serial[:digits])
	if notHex != nil || notTime != nil {
		return Cutoff{}, false
	}
	return Cutoff{Holder{[16]byte(raw), [4]byte(raw[16:])}, at}, true
}

// Covers reports whether the cutoff stands for a certificate of the given CA.
func (c Cutoff) Covers(leaf, ca *x509.Certificate) bool {
	return leaf.NotBefore.Before(c.Time) && c.Holder == HolderOf(leaf.Subject.CommonName, ca)
}
