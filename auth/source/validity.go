package source

import (
	"math/rand/v2"
	"time"
)

const (
	// renewAfter is the part of a credential's lifetime after which it is renewed in
	// the background; renewJitter spreads that by ± 5 %, so that processes that start
	// together do not ask together.
	renewAfter  = 0.80
	renewJitter = 0.05
	// maxLeeway is how long before its expiry a credential is no longer used: a tenth
	// of its lifetime, at most this, client-go's own figure for OIDC. It covers the
	// time that a request takes.
	maxLeeway = 10 * time.Second
	// briefRenew and briefUse are the times after which a credential that came expired is
	// renewed, and no longer used. client-go fetches one for each request.
	briefRenew = time.Second
	briefUse   = 5 * time.Second
)

// Validity says when a credential is to be renewed, and until when it can be used. The
// zero value is valid forever.
type Validity struct {
	RenewAt time.Time // from then on it is renewed in the background; zero: never
	Until   time.Time // from then on it is not used; zero: always is
	Expiry  time.Time // what the credential itself says; zero: unknown
}

// ValidFor returns the validity of a credential obtained now that expires at expiry.
func ValidFor(now, expiry time.Time) Validity {
	if expiry.IsZero() {
		return Validity{}
	}
	// Wall clock only: the monotonic clock stands still while a laptop sleeps.
	now, expiry = now.Round(0), expiry.Round(0)
	lifetime := expiry.Sub(now)
	part := renewAfter + renewJitter*(2*rand.Float64()-1)
	return Validity{
		RenewAt: now.Add(time.Duration(float64(lifetime) * part)),
		Until:   expiry.Add(-min(maxLeeway, lifetime/10)),
		Expiry:  expiry,
	}
}

// atLeastBriefly returns v, of a credential obtained now, or a validity of a few seconds if v
// is over or about to be: this machine's clock may be ahead of the API server's.
func (v Validity) atLeastBriefly(now time.Time) Validity {
	if now = now.Round(0); v.Usable(now.Add(briefRenew)) {
		return v
	}
	return Validity{RenewAt: now.Add(briefRenew), Until: now.Add(briefUse), Expiry: v.Expiry}
}

// Usable reports whether the credential can be used at now.
func (v *Validity) Usable(now time.Time) bool { return v.Until.IsZero() || now.Before(v.Until) }

// Due reports whether the credential is to be renewed at now.
func (v *Validity) Due(now time.Time) bool { return !v.RenewAt.IsZero() && !now.Before(v.RenewAt) }

// Earliest returns the earlier of two times of which zero means unknown.
func Earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Withheld returns c, fetched now, so that it is not used in the last part of its lifetime:
// a tenth, at most leeway. A credential without an expiry, or already expired by this
// clock, is returned unchanged; so is any if leeway is 0.
func (c *Credential) Withheld(now time.Time, leeway time.Duration) *Credential {
	expiry := Earliest(c.Validity.Expiry, CertificateExpiry(c.Certificate)).Round(0)
	lifetime := expiry.Sub(now.Round(0))
	if leeway == 0 || expiry.IsZero() || lifetime <= 0 {
		return c
	}
	next := *c
	next.Validity.Until = Earliest(c.Validity.Until, expiry.Add(-min(leeway, lifetime/10)))
	return &next
}
