package identify

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// addressClaims have the name with which a person logs in. Issuers ignore its letter case, and can change it for the
// same subject. Neither holds for other claims: sub is opaque, and the jobs of a CI system share one subject.
var addressClaims = []string{"email", "preferred_username", "upn"}

// fold returns the form in which a claim's value is compared with revoked names.
func fold(claim, value string) string {
	if slices.Contains(addressClaims, claim) {
		return strings.ToLower(value)
	}
	return value
}

func keyOfClaim(issuer, claim, value string) personKey {
	return personKey{issuer, claim, fold(claim, value)}
}

const (
	// sightingTTL is how long a served address is remembered. After that, it may be somebody else's.
	sightingTTL = 7 * 24 * time.Hour
	// sightingInterval is how often the use of one token is noted.
	sightingInterval = time.Hour
	// maxSightings bounds the number of addresses, and that of subjects.
	maxSightings = 100_000
)

// sighting is a request that was served under an address.
type sighting struct {
	address, subject string // as the token spells them
	caller           string // see [Identity.Name]
	at               time.Time
}

func (s sighting) expired(now time.Time) bool { return now.Sub(s.at) > sightingTTL }

// sightings remembers which subjects this process has served under which addresses. The zero value is ready, and it
// is safe for concurrent use.
type sightings struct {
	mu        sync.Mutex
	byAddress map[personKey]sighting    // the latest; guarded by mu
	bySubject map[personKey][2]sighting // the latest, and the latest under another address; guarded by mu
	pruned    time.Time                 // guarded by mu
}

func (all *sightings) note(issuer, claim string, s sighting) {
	address := keyOfClaim(issuer, claim, s.address)
	subject := personKey{issuer, claim, s.subject}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.prune(s.at)
	_, knownAddress := all.byAddress[address]
	last, knownSubject := all.bySubject[subject]
	full := max(len(all.byAddress), len(all.bySubject)) >= maxSightings
	if full && (!knownAddress || !knownSubject) {
		delete(all.byAddress, address) // it may have changed hands
		return
	}
	if fold(claim, last[0].address) != address.name {
		last[1] = last[0]
	}
	last[0] = s
	all.byAddress[address] = s
	all.bySubject[subject] = last
}

// prune forgets what has expired, at most once in sightingInterval. The caller holds mu.
func (all *sightings) prune(now time.Time) {
	if all.byAddress == nil {
		all.byAddress = make(map[personKey]sighting)
		all.bySubject = make(map[personKey][2]sighting)
	}
	if now.Sub(all.pruned) < sightingInterval {
		return
	}
	all.pruned = now
	maps.DeleteFunc(all.byAddress, func(_ personKey, s sighting) bool { return s.expired(now) })
	maps.DeleteFunc(all.bySubject, func(_ personKey, last [2]sighting) bool { return last[0].expired(now) })
}

// of returns the latest sighting of an entry's address, and one of the same subject under another address. Either
// is the zero value if there is none.
func (all *sightings) of(e revocable.Entry, now time.Time) (latest, other sighting) {
	address := keyOfClaim(e.Issuer, e.Claim, e.Name)
	all.mu.Lock()
	defer all.mu.Unlock()
	latest = all.byAddress[address]
	if latest.expired(now) {
		return sighting{}, sighting{}
	}
	for _, s := range all.bySubject[personKey{e.Issuer, e.Claim, latest.subject}] {
		if s.subject != "" && !s.expired(now) && fold(e.Claim, s.address) != address.name {
			return latest, s
		}
	}
	return latest, sighting{}
}

// Served notes that an identity was not refused. If an address has authenticated it, a revocation of that address
// then records the ID token's subject: see [Directory.Record].
func (d *Directory) Served(i *Identity) {
	for _, c := range i.credentials {
		t, is := c.(*idToken)
		if !is {
			continue
		}
		now := d.now()
		if now.Sub(time.Unix(t.sighted.Load(), 0)) < sightingInterval {
			continue
		}
		t.sighted.Store(now.Unix())
		for _, claim := range addressClaims {
			if address := t.claims[claim].text(); d.identifiesBy(i.Client, t.issuer.url, claim, address) {
				d.oidc.served.note(t.issuer.url, claim, sighting{address, t.claims["sub"].text(), i.Name(), now})
			}
		}
	}
}

// identifiesBy reports whether a client names its people by a claim, or matches that one value of it.
func (d *Directory) identifiesBy(client, issuer, claim, value string) bool {
	if people := d.people[client]; people != nil {
		return people.claim() == claim
	}
	return slices.ContainsFunc(d.entries[client], func(e revocable.Entry) bool {
		return e.Issuer == issuer && e.Claim == claim && e.Name == value
	})
}

// servedAs returns entries for the subjects and the spellings with which a record's addresses were last served. It
// omits a subject that has had another address too, because the revoked one may have changed hands.
func (d *Directory) servedAs(record revocable.Record) (subjects, spellings []revocable.Entry) {
	for _, e := range record.Entries() {
		latest, other := d.oidc.served.of(e, d.now())
		if latest.subject != "" && other.subject == "" {
			subjects = append(subjects, revocable.SubjectEntry(e.Issuer, latest.subject, e.Audience))
		}
		if latest.address != "" {
			e.Name = latest.address // v0.15.0 does not ignore letter case
			spellings = append(spellings, e)
		}
	}
	return subjects, spellings
}

// OtherAddresses returns the callers that were recently served with the same subject as a recorded address, but
// under another address.
func (d *Directory) OtherAddresses(record revocable.Record) (callers []string) {
	for _, e := range record.Entries() {
		if _, other := d.oidc.served.of(e, d.now()); other.caller != "" {
			callers = append(callers, other.caller)
		}
	}
	return callers
}
