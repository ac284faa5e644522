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
	// A credential goes out of use a tenth of its lifetime before it expires, but at most maxLeeway
	// before. That covers the time that a request takes. client-go uses the same figure for OIDC.
	maxLeeway = 10 * time.Second
	// A credential that has already expired when it arrives is renewed after briefRenew, and used
	// until briefUse. client-go would fetch one for each request.
	briefRenew = time.Second
	briefUse   = 5 * time.Second
)

// Validity says when a credential is to be renewed, and until when it can be used. The
// zero value is valid forever.
type Validity struct {
	RenewAt time.Time // from then on it is renewed in the background; zero: never
	Until   time.Time // from then on it is not used; zero: it has no limit
	Expiry  time.Time // what the credential itself says; zero: unknown
}

// ValidFor returns the validity of a credential obtained now that expires at expiry.
func ValidFor(now, expiry time.Time) Validity {
	if expiry.IsZero() {
		return Validity{}
	}
	// Wall clock only: the monotonic clock stands still while a laptop sleeps.
	now = now.Round(0)
	expiry = expiry.Round(0)
	lifetime := expiry.Sub(now)
	part := renewAfter + renewJitter*(2*rand.Float64()-1)
	return Validity{
		RenewAt: now.Add(time.Duration(float64(lifetime) * part)),
		Until:   expiry.Add(-min(maxLeeway, lifetime/10)),
		Expiry:  expiry,
	}
}

// atLeastBriefly gives a credential that was just obtained a few seconds of validity, if v has expired
// or is about to. This machine's clock may be ahead of the API server's.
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

// Earliest returns the earlier of two times. A zero time means unknown, and is ignored.
func Earliest(a, b time.Time) time.Time {
	if a.IsZero() {
		return b
	}
	if !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Withheld returns a copy of c, which was just fetched, that goes out of use before it expires: by
// a tenth of its lifetime, but at most by leeway. It returns c unchanged if leeway is 0, if c has
// no expiry, or if c has already expired by this machine's clock.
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
