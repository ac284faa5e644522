// Package expiry finds out when tokens, and chains and bundles of certificates, expire.
package expiry

import (
	"crypto/x509"
	"slices"
	"time"
)

// Soon is how long before its expiry a certificate or token is reported as due for renewal. The
// alerts in deploy/prometheus use the same period.
const Soon = 30 * 24 * time.Hour

// Notice returns how long before its end a client's credential is due for renewal: a tenth of its
// lifetime, at most [Soon], or 7 days if start is zero.
func Notice(start, end time.Time) time.Duration {
	if start.IsZero() {
		return 7 * 24 * time.Hour
	}
	return min(end.Sub(start)/10, Soon)
}

// Chain returns when the first certificate of a chain in DER expires, as in a tls.Certificate.
func Chain(der [][]byte) time.Time {
	chain, _ := x509.ParseCertificates(slices.Concat(der...)) // clients refuse an unparsable chain anyway
	return First(chain)
}

// First returns the earliest expiry, or the zero time if there is no certificate. Use it where
// every certificate is needed, as in a chain.
func First(all []*x509.Certificate) time.Time {
	if len(all) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(all, byExpiry).NotAfter
}

// Last returns the latest expiry, or the zero time if there is no certificate. Use it for the
// CAs that verify one server: the others may be predecessors, or unrelated.
func Last(all []*x509.Certificate) time.Time {
	if len(all) == 0 {
		return time.Time{}
	}
	return slices.MaxFunc(all, byExpiry).NotAfter
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
