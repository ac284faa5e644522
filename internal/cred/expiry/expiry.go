// Package expiry finds out when tokens, and chains and bundles of certificates, expire.
package expiry

import (
	"crypto/x509"
	"slices"
	"time"
)

// Soon is how long before its expiry a certificate or token is due for renewal, unless its lifetime is short.
const Soon = 30 * 24 * time.Hour

// Dates say when a certificate is due for renewal, and when it expires. Both are zero if there is no certificate.
type Dates struct{ Due, Expires time.Time }

// Of returns a certificate's dates. It is due when a quarter of its lifetime is left, at most [Soon] ahead. ACME
// clients and cert-manager renew when a third is left, so their certificates are due only if that has failed.
func Of(c *x509.Certificate) Dates {
	return Dates{c.NotAfter.Add(-min(c.NotAfter.Sub(c.NotBefore)/4, Soon)), c.NotAfter}
}

// At returns the dates of something whose lifetime is unknown, or does not matter.
func At(expires time.Time) Dates { return Dates{expires.Add(-Soon), expires} }

// IsDue reports whether the renewal is due at the given time.
func (d Dates) IsDue(now time.Time) bool { return now.After(d.Due) }

// Notice returns how long before its end a client's credential is due for renewal: a tenth of its
// lifetime, at most [Soon], or 7 days if start is zero.
func Notice(start, end time.Time) time.Duration {
	if start.IsZero() {
		return 7 * 24 * time.Hour
	}
	return min(end.Sub(start)/10, Soon)
}

// Chain is like [First], for a chain in DER, as in a tls.Certificate.
func Chain(der [][]byte) Dates {
	chain, _ := x509.ParseCertificates(slices.Concat(der...)) // clients refuse an unparsable chain anyway
	return First(chain)
}

// First returns the earliest of each date. Use it where every certificate is needed, as in a chain.
func First(all []*x509.Certificate) (first Dates) {
	for i, c := range all {
		d := Of(c)
		if i == 0 || d.Due.Before(first.Due) {
			first.Due = d.Due
		}
		if i == 0 || d.Expires.Before(first.Expires) {
			first.Expires = d.Expires
		}
	}
	return first
}

// Last returns the dates of the certificate that expires last. Use it for the CAs that verify one server: the others
// may be predecessors, or unrelated.
func Last(all []*x509.Certificate) Dates {
	if len(all) == 0 {
		return Dates{}
	}
	return Of(slices.MaxFunc(all, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }))
}
