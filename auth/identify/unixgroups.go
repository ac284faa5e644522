package identify

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// member is a system user with their groups. It is immutable.
type member struct {
	name     string
	gids     []uint32             // sorted
	local    []account            // the user's groups that are in [groupFile]
	retained map[uint32]time.Time // the gids that the system no longer knows, and since when
	lost     []uint32             // a local user's gids that were retained for too long, and are no longer in gids
	isLocal  bool                 // the user is in [userFile]
	since    time.Time            // when the user was first found with this name and these groups

	// These are set only by [withGroupNames].
	groups     []string // sorted
	reuseUntil time.Time
}

// memberships caches the names and groups of the users who have called recently. It is safe for
// concurrent use.
type memberships struct {
	look    func(ctx context.Context, uid uint32, last member) (member, error)
	timeout time.Duration // of one lookup
	slots   chan struct{} // limits concurrent lookups, each of which runs programs

	mu      sync.Mutex
	known   map[uint32]*membership // guarded by mu
	expired map[uint32]member      // for each local user, [member.afterExpiry] of the last result; guarded by mu
	changes uint64                 // how often a known user's name or groups have changed; guarded by mu
	room    int                    // the size of known at which prune runs again; guarded by mu
}

// membership is the result of the last lookups of a user. memberships.mu guards all fields except
// done and asked.
type membership struct {
	member
	done  chan struct{} // closed after the first lookup
	asked time.Time     // when the first lookup began
	seen  time.Time     // when a lookup last succeeded; zero if none has
	used  time.Time
	err   error // the error of the last lookup
}

const (
	// failedLookupTTL is how long a user who could not be found is not looked up again.
	failedLookupTTL = 2 * time.Second
	// maxUnknownUsers limits the entries for users that no lookup has found, because one process can
	// have tens of thousands of uids in a user namespace. Users that were found are real accounts,
	// and need no limit.
	maxUnknownUsers = 5000
)

var errManyUsers = errors.New("too many users have called within a short time")

// failed reports whether the lookup has ended without finding the user. The caller holds
// memberships.mu.
func (k *membership) failed() bool {
	select {
	case <-k.done:
		return k.seen.IsZero()
	default:
		return false
	}
}

func newMemberships(look func(context.Context, uint32, member) (member, error), timeout time.Duration) *memberships {
	return &memberships{
		look: look, timeout: timeout, slots: make(chan struct{}, maxParallelLookups),
		known: make(map[uint32]*membership), expired: make(map[uint32]member),
	}
}

// of returns a user, and looks the user up unless there is a recent result.
func (m *memberships) of(ctx context.Context, uid uint32) (member, error) {
	k, err := m.find(uid)
	if err != nil {
		return member{}, err
	}
	select {
	case <-k.done:
	case <-ctx.Done():
		return member{}, context.Cause(ctx)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if k.seen.IsZero() {
		return member{}, k.err
	}
	return k.member, nil
}

// find returns the entry of a user, and starts a lookup if one is needed.
func (m *memberships) find(uid uint32) (*membership, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	k := m.known[uid]
	retryDue := k != nil && k.failed() && time.Since(k.asked) > failedLookupTTL
	if k == nil || retryDue {
		if len(m.known) >= m.room {
			m.prune()
		}
		if len(m.known) >= m.room {
			return nil, errManyUsers
		}
		k = &membership{done: make(chan struct{}), asked: time.Now(), err: guard.ErrPanicked}
		m.known[uid] = k
		userLookupGuard.Go(func() { m.renew(context.Background(), uid, k) }, func() { close(k.done) })
	}
	k.used = time.Now()
	return k, nil
}

// prune forgets the users that could not be found, and computes room again. The caller holds m.mu.
func (m *memberships) prune() {
	m.room = maxUnknownUsers
	maps.DeleteFunc(m.known, func(_ uint32, k *membership) bool {
		if !k.seen.IsZero() {
			m.room++
		}
		return k.failed()
	})
}

// last returns the result of a user's last lookup, and starts no new one.
func (m *memberships) last(uid uint32) (member, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	k := m.known[uid]
	if k == nil || k.seen.IsZero() {
		return member{}, false
	}
	k.used = time.Now()
	return k.member, true
}

// hasStaleUser reports whether a user is known only from an earlier lookup.
func (m *memberships) hasStaleUser(uid uint32) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	k := m.known[uid]
	return k != nil && k.err != nil && !k.seen.IsZero()
}

// hasStaleGroup reports whether a user is known to be in a group only from an earlier lookup.
func (m *memberships) hasStaleGroup(gid uint32) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, k := range m.known {
		if _, retained := k.retained[gid]; retained {
			return true
		}
		if k.err != nil && slices.Contains(k.gids, gid) {
			return true
		}
	}
	return false
}

// version changes when a known user's name or groups change.
func (m *memberships) version() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.changes
}

// renew looks up a user again. If that fails, the last successful result stays valid for five
// minutes.
func (m *memberships) renew(ctx context.Context, uid uint32, k *membership) {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	m.mu.Lock()
	last := k.member
	if k.seen.IsZero() {
		last = m.expired[uid]
	}
	m.mu.Unlock()
	var current member
	err := guard.ErrPanicked
	select {
	case m.slots <- struct{}{}:
		userLookupGuard.Do(func() { current, err = m.look(ctx, uid, last) })
		<-m.slots
	case <-ctx.Done():
		err = errors.New("the system's user database is slow")
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	before := k.member
	k.err = err
	switch {
	case err == nil:
		k.member = current
		k.seen = time.Now()
		delete(m.expired, uid)
		if current.isLocal {
			m.expired[uid] = current.afterExpiry()
		}
	case time.Since(k.seen) > staleLookupTTL:
		k.member = member{}
		k.seen = time.Time{}
	}
	if before.name == k.name && slices.Equal(before.gids, k.gids) && slices.Equal(before.groups, k.groups) {
		k.since = before.since
		return
	}
	k.since = k.seen
	if before.name != "" {
		m.changes++
	}
}

// refresh forgets the users who have not called for long or could not be found, and looks up the
// others again. It has only as much time as one lookup, so it begins with the oldest results.
func (m *memberships) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	m.mu.Lock()
	maps.DeleteFunc(m.known, func(_ uint32, k *membership) bool {
		if k.failed() {
			return true
		}
		return !k.seen.IsZero() && time.Since(k.used) > staleLookupTTL
	})
	all := maps.Clone(m.known)
	seen := make(map[uint32]time.Time, len(all))
	for uid, k := range all {
		seen[uid] = k.seen
	}
	m.mu.Unlock()
	queue := make(chan uint32, len(all))
	for _, uid := range slices.SortedFunc(maps.Keys(all), func(a, b uint32) int { return seen[a].Compare(seen[b]) }) {
		queue <- uid
	}
	close(queue)
	var work sync.WaitGroup
	for range maxParallelLookups { // a few at a time, so that a new caller's lookup need not wait for all of them
		userLookupGuard.GoIn(&work, func() {
			for uid := range queue {
				m.renew(ctx, uid, all[uid])
			}
		})
	}
	work.Wait()
}
