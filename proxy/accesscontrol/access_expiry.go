package accesscontrol

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
)

const (
	// maxUsed bounds the credentials that are remembered for a client or person.
	maxUsed = 16
	// inUsePeriod is how long after its last request a credential counts as in use. It covers a weekly job.
	inUsePeriod = 8 * 24 * time.Hour
	// inUsePeriodWithSuccessor replaces inUsePeriod for a credential that was used again after a newer one.
	inUsePeriodWithSuccessor = 24 * time.Hour
	// warningInterval is the least time between two warnings about one credential.
	warningInterval = time.Minute
)

// credentialKey identifies a credential across renewals. Only a stored credential has a name.
type credentialKey struct{ kind, name string }

// usedCredential is a credential that expires, and that nothing renews automatically.
type usedCredential struct {
	credentialKey
	identity     identify.Identity // of the last request
	due, end     time.Time         // when warnings begin, and when the credential expires
	used, warned time.Time
	replaced     time.Time // when a successor was first seen
}

// needsRenewal reports whether the credential is in use, and expires soon.
func (u *usedCredential) needsRenewal(now time.Time) bool {
	unused := now.Sub(u.used)
	expiresSoon := !now.Before(u.due) && now.Before(u.end)
	usedDespiteSuccessor := u.used.After(u.replaced) && unused < inUsePeriodWithSuccessor
	return expiresSoon && unused < inUsePeriod && (u.replaced.IsZero() || usedDespiteSuccessor)
}

// usedCredentials holds the expiring credentials that one client or person has used.
type usedCredentials struct {
	mu  sync.Mutex
	all []usedCredential // guarded by mu
}

func (s *Seen) credentials() *usedCredentials {
	if s.used.Load() == nil {
		s.used.CompareAndSwap(nil, new(usedCredentials))
	}
	return s.used.Load()
}

func (c *usedCredentials) has(key credentialKey, end time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.all, func(u usedCredential) bool { return u.credentialKey == key && u.end.Equal(end) })
}

// use records a request with a credential, and reports whether its response gets a warning. A zero end
// means that the credential needs no renewal. start matters only for a new credential. A token's changed
// expires field therefore counts from its next request.
func (c *usedCredentials) use(
	key credentialKey, start, end time.Time, who *identify.Identity, now time.Time, mayWarn bool,
) (warn bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var current *usedCredential
	for i := range c.all {
		u := &c.all[i]
		if u.credentialKey != key {
			continue
		}
		switch {
		case u.end.Equal(end):
			current = u
		case u.replaced.IsZero() && (end.IsZero() || end.After(u.end)):
			u.replaced = now
		}
	}
	if end.IsZero() {
		return false
	}
	if current == nil {
		if len(c.all) == maxUsed {
			slices.SortFunc(c.all, func(a, b usedCredential) int { return b.used.Compare(a.used) })
			c.all = c.all[:maxUsed-1]
		}
		c.all = append(c.all, usedCredential{credentialKey: key, due: end.Add(-expiry.Notice(start, end)), end: end})
		current = &c.all[len(c.all)-1]
	}
	current.identity = *who
	current.used = now
	if warn = mayWarn && !now.Before(current.due) && now.Sub(current.warned) >= warningInterval; warn {
		current.warned = now
	}
	return warn
}

func (c *usedCredentials) needingRenewal(now time.Time) []usedCredential {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.all), func(u usedCredential) bool { return !u.needsRenewal(now) })
}

// Expiring returns the clients' credentials that are in use and expire soon, the earliest first. It
// omits credentials that the given Access no longer accepts.
func (all *Counts) Expiring(a *Access, now time.Time) (found []admin.ExpiringStatus) {
	all.mu.Lock()
	counts := maps.Clone(all.byName)
	all.mu.Unlock()
	for name, count := range counts {
		for _, u := range count.Seen.credentials().needingRenewal(now) {
			who := &u.identity
			if a.Directory.Review(who, now) == nil && !a.revoked(who, now) && who.Withdrawn(now) == nil {
				found = append(found, admin.ExpiringStatus{
					Client: name, Kind: u.kind, Name: cmp.Or(u.name, who.ID()), ExpiresAt: u.end.UTC(),
				})
			}
		}
	}
	slices.SortFunc(found, func(a, b admin.ExpiringStatus) int {
		return cmp.Or(a.ExpiresAt.Compare(b.ExpiresAt), cmp.Compare(a.Client, b.Client))
	})
	return found
}
