package identify

import (
	"context"
	"maps"
	"os/user"
	"slices"
	"strings"
	"sync"
	"time"
)

// revokedUsers has the uids of revoked Unix users. A client that is matched by a numeric uid is served
// without a lookup, so nothing else tells whose uid that is. It is safe for concurrent use.
type revokedUsers struct {
	ids       nameCache
	namesakes *namesakes

	mu     sync.Mutex
	recent map[string]*userLookup // by name; guarded by mu
}

type userLookup struct {
	began time.Time
	done  chan struct{}
}

func newRevokedUsers() *revokedUsers {
	return &revokedUsers{
		ids: nameCache{
			kind: "uid", find: findUserExactly, nameOf: userName,
			inUse: func(uint32) bool { return false }, known: make(map[string]resolution),
		},
		namesakes: newUserNamesakes(func(uint32) bool { return false }),
		recent:    make(map[string]*userLookup),
	}
}

// findUserExactly accepts only the spelling by which people are named.
func findUserExactly(ctx context.Context, name string) (account, error) {
	a, err := findUser(ctx, name)
	if err == nil && a.name != name {
		return account{}, user.UnknownUserError(name)
	}
	return a, err
}

// start looks up the names that have had no recent lookup. It returns the lookups of the names that have no
// result at all yet.
func (u *revokedUsers) start(names []string, changed func()) (pending []*userLookup) {
	u.ids.forget(names)
	u.namesakes.forget(names)
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.recent, func(_ string, l *userLookup) bool { return time.Since(l.began) > userInterval/2 })
	lookup := &userLookup{began: time.Now(), done: make(chan struct{})}
	var due []string
	for _, name := range names {
		if u.recent[name] == nil {
			u.recent[name] = lookup
			due = append(due, name)
		}
		if u.ids.get(name).asked.IsZero() {
			pending = append(pending, u.recent[name])
		}
	}
	if len(due) == 0 {
		return pending
	}
	first := slices.Contains(pending, lookup)
	userLookupGuard.Go(func() {
		before := u.ids.version()
		u.ids.refresh(context.Background(), due)
		if u.ids.version() != before || first {
			changed()
		}
	}, func() { close(lookup.done) })
	userLookupGuard.Go(func() { u.refreshNamesakes(due, changed) })
	return pending
}

// refreshNamesakes calls changed if the uid of a namesake has changed. Nobody waits for it, because a local user must
// be revoked at once during an outage.
func (u *revokedUsers) refreshNamesakes(names []string, changed func()) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	before := u.namesakes.version()
	u.namesakes.refresh(ctx, names)
	if u.namesakes.version() != before {
		changed()
	}
}

// ResolveUsers looks up the uids of the Unix users that a revoked name or its record covers, so that
// [RevokedPeople.Of] finds them under a client that is matched by a numeric uid, and for [Directory.LocalUIDs]. Call
// it after a revocation, and every 30 seconds. It waits only for a name's first lookup, until that has lasted for
// wait. After that lookup, and if a uid changes, another goroutine calls changed.
func (r *RevokedPeople) ResolveUsers(wait time.Duration, changed func()) {
	if r == nil {
		return
	}
	names := r.accounts
	if r.d.hasUIDClient() {
		names = slices.Collect(maps.Keys(r.byUser))
	}
	if len(names) == 0 {
		return
	}
	for _, lookup := range r.d.system.revoked.start(names, changed) {
		if left := wait - time.Since(lookup.began); left > 0 {
			select {
			case <-lookup.done:
			case <-time.After(left):
			}
		}
	}
}

func (d *Directory) hasUIDClient() bool {
	for uid := range d.numbers {
		if d.isUIDClient(uid) {
			return true
		}
	}
	return false
}

// isUIDClient reports whether a client without people matches a uid by number, and its user could also be
// one of a group's people.
func (d *Directory) isUIDClient(uid uint32) bool {
	client, matched := d.numbers[uid]
	return matched && d.people[client] == nil && !d.excludedFromGroups(uid)
}

// addUser indexes a revoked person by Unix user name, if the person's client names Unix users.
func (r *RevokedPeople) addUser(client, person, revoked string) {
	for _, n := range r.d.namings[client] {
		if name, fits := strings.CutPrefix(person, n.prefix); fits && n.source == fromUsers {
			r.byUser[name] = append(r.byUser[name], revoked)
		}
	}
}

// ofUID returns the revoked names that [RevokedPeople.ResolveUsers] has resolved to a uid.
func (r *RevokedPeople) ofUID(uid uint32) (revoked []string) {
	if len(r.byUser) == 0 || !r.d.isUIDClient(uid) {
		return nil
	}
	for _, name := range slices.Concat(r.d.system.revoked.ids.namesOf(uid), r.d.system.revoked.namesakes.namesOf(uid)) {
		revoked = append(revoked, r.byUser[name]...)
	}
	return revoked
}
