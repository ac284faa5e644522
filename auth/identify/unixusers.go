package identify

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// userInterval is the time between two lookups of all users. lookupTimeout limits one lookup,
	// because the database may be a directory on another host.
	userInterval  = 30 * time.Second
	lookupTimeout = 10 * time.Second
	// groupNamesTimeout limits the lookup of the names of all of a user's groups.
	groupNamesTimeout = 25 * time.Second
	// staleLookupTTL is how long a name keeps its last ID while the system does not know it:
	// SSSD knows nobody after a restart until it reaches its directory.
	staleLookupTTL = 5 * time.Minute
	// maxParallelLookups bounds the parallel lookups, each of which may run a program.
	maxParallelLookups = 8
)

var userLookupGuard = guard.At("lookup of users")

// Users knows the IDs of the system users and groups that identify clients. It is shared by all
// generations of the configuration, and safe for concurrent use.
type Users struct {
	users, groups nameCache
	members       *memberships // recent callers, with the IDs of their groups
	named         *memberships // callers whose groups are passed to a cluster, with the groups' names
	revoked       *revokedUsers

	userNamesakes, groupNamesakes *namesakes

	mu        sync.Mutex
	refreshed func() // see [Users.Follow]; guarded by mu

	// A retry looks up unresolved names again for a waiting request: see [Users.retry].
	nextRetry chan struct{} // closed after the queued retry; nil if none is queued; guarded by mu
	lastRetry chan struct{} // closed after the latest retry; guarded by mu
	retried   time.Time     // when the latest retry began; guarded by mu
}

// NewUsers returns Users that have not looked up anyone yet.
func NewUsers() *Users {
	u := &Users{
		users:   nameCache{kind: "uid", find: findUser, findBatch: findUsers, nameOf: userName, known: make(map[string]resolution)},
		groups:  nameCache{kind: "gid", find: findGroup, nameOf: groupName, known: make(map[string]resolution)},
		members: newMemberships(userMember, lookupTimeout),
		revoked: newRevokedUsers(),
	}
	u.users.inUse = u.members.hasStaleUser
	u.groups.inUse = u.members.hasStaleGroup
	u.userNamesakes = newUserNamesakes(u.users.inUse)
	u.groupNamesakes = newGroupNamesakes(u.groups.inUse)
	u.named = newMemberships(func(ctx context.Context, uid uint32, last member) (member, error) {
		m, err := u.members.of(ctx, uid)
		if err != nil {
			return member{}, err
		}
		return withGroupNames(ctx, m, last)
	}, groupNamesTimeout)
	return u
}

// Lookup returns a user's ID, as of the last [Users.Refresh] of the name.
func (u *Users) Lookup(name string) (uint32, error) {
	r := u.users.get(name)
	return r.id, r.err
}

// Refresh looks up the names, for at most twelve seconds. A name that the system no longer
// knows keeps its ID for five minutes, unless the ID now belongs to another user.
func (u *Users) Refresh(ctx context.Context, names []string) { u.users.refresh(ctx, names) }

// unixNames are names of users and groups, spelled as in the configuration.
type unixNames struct{ users, groups []string }

// refresh looks up names, and meanwhile the namesakes of ofNamesakes, for which it waits at most namesakeTimeout.
func (u *Users) refresh(ctx context.Context, names, ofNamesakes unixNames, namesakeTimeout time.Duration) {
	var work sync.WaitGroup
	userLookupGuard.GoIn(&work, func() { u.refreshNamesakes(ctx, ofNamesakes, namesakeTimeout) })
	if len(names.groups) > 0 {
		userLookupGuard.GoIn(&work, func() { u.groups.refresh(ctx, names.groups) })
	}
	u.Refresh(ctx, names.users)
	work.Wait()
}

// version changes when the ID of a group or a namesake changes, or a recent caller's name or groups.
func (u *Users) version() uint64 {
	return u.groups.version() + u.userNamesakes.version() + u.groupNamesakes.version() + u.members.version() + u.named.version()
}

// Follow looks up the users and groups of the current Directory every 30 seconds, and then the recent
// callers, until ctx ends. It calls refreshed whenever [Directory.Renewed] may have changes. A request that forces
// a lookup also calls refreshed, which must therefore be safe for concurrent use.
func (u *Users) Follow(ctx context.Context, current func() *Directory, refreshed func()) {
	u.mu.Lock()
	u.refreshed = refreshed
	u.mu.Unlock()
	tick := time.NewTicker(userInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		d := current()
		names := unixNames{d.UnixUsers(), slices.Collect(maps.Keys(d.unixGroups))}
		u.users.forget(names.users)
		u.groups.forget(names.groups)
		u.userNamesakes.forget(names.users)
		u.groupNamesakes.forget(names.groups)
		u.refresh(ctx, names, names, lookupTimeout)
		if ctx.Err() != nil { // the lookups were canceled
			return
		}
		refreshed()
		// There may be many recent callers, so they come after the configured names.
		for _, callers := range []*memberships{u.members, u.named} {
			before := callers.version()
			callers.refresh(ctx)
			if ctx.Err() == nil && callers.version() != before {
				refreshed()
			}
		}
	}
}

// Spellings looks up a user name, such as CORP\Ann, and returns all names of that user: first the name
// that the system prints, and then the names in unixUser matches. It returns none if the system does not
// know the name, and an error if the lookup fails.
func (d *Directory) Spellings(ctx context.Context, name string) ([]string, error) {
	a, err := d.system.users.find(ctx, name)
	switch {
	case isNotFound(err):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return append([]string{cmp.Or(d.system.users.nameOf(ctx, a.id), a.name)}, d.system.users.namesOf(a.id)...), nil
}
