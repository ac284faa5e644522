package identify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// userInterval is the time between two lookups of all users. userTime limits one lookup,
	// because the database may be a directory on another host.
	userInterval = 30 * time.Second
	userTime     = 10 * time.Second
	// userKept is how long a name keeps its last ID while the system does not know it:
	// SSSD knows nobody after a restart until it reaches its directory.
	userKept = 5 * time.Minute
	// usersAtOnce bounds the parallel lookups, each of which may run a program.
	usersAtOnce = 8
)

// Users knows the IDs of the system users that identify clients. It is shared by all
// generations of the configuration, and safe for concurrent use.
type Users struct {
	system  system
	members *memberships

	mu    sync.Mutex
	known map[string]knownUser // guarded by mu
}

// system is the system's user database.
type system struct {
	id   func(ctx context.Context, name string) (uint32, error)
	name func(ctx context.Context, uid uint32) string // "" if unknown
}

// knownUser is the result of the last lookups of a name.
type knownUser struct {
	uid   uint32
	asked time.Time // when the last lookup began
	seen  time.Time // the last time that the system knew the name; zero: never
	err   error     // of the last lookup
}

var errNotLookedUp = errors.New("not looked up yet")

// NewUsers returns Users that have not looked up anyone yet.
func NewUsers() *Users {
	return &Users{system: system{id: userID, name: userName}, members: newMemberships(userMember), known: make(map[string]knownUser)}
}

// Lookup returns a user's ID, as of the last [Users.Refresh] of the name.
func (u *Users) Lookup(name string) (uint32, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	k, found := u.known[name]
	switch {
	case !found:
		return 0, errNotLookedUp
	case k.seen.IsZero():
		return 0, k.err
	}
	return k.uid, nil
}

// Refresh looks up the names, for at most ten seconds. A name that the system no longer
// knows keeps its ID for five minutes, unless the ID now belongs to another user.
func (u *Users) Refresh(ctx context.Context, names []string) {
	ctx, cancel := context.WithTimeout(ctx, userTime)
	defer cancel()
	slots := make(chan struct{}, usersAtOnce)
	found, asked := make([]knownUser, len(names)), time.Now()
	var work sync.WaitGroup
	for i, name := range names {
		found[i].err = guard.ErrPanicked
		lookingUp.Join(&work, func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			found[i] = u.look(ctx, name)
		})
	}
	work.Wait()
	u.mu.Lock()
	defer u.mu.Unlock()
	for i, name := range names {
		if !asked.Before(u.known[name].asked) { // otherwise a later lookup, for a reload, has finished first
			found[i].asked = asked
			u.known[name] = found[i]
		}
	}
}

var lookingUp = guard.At("lookup of users")

// look looks up one user.
func (u *Users) look(ctx context.Context, name string) knownUser {
	uid, err := u.system.id(ctx, name)
	if err == nil {
		return knownUser{uid: uid, seen: time.Now()}
	}
	u.mu.Lock()
	last := u.known[name]
	u.mu.Unlock()
	last.err = err
	if last.seen.IsZero() || time.Since(last.seen) > userKept {
		return knownUser{err: err}
	}
	if other := u.system.name(ctx, last.uid); other != "" && !strings.EqualFold(other, name) {
		return knownUser{err: fmt.Errorf("%w, and the uid now belongs to %s", err, other)}
	}
	return last
}

// Run looks up users again every half minute, until ctx ends. It looks up the users that names
// returns, and those who have called lately. It calls refreshed after the first group, and again if
// something has changed in the second.
func (u *Users) Run(ctx context.Context, names func() []string, refreshed func()) {
	tick := time.NewTicker(userInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		of := names()
		u.forget(of)
		u.Refresh(ctx, of)
		if ctx.Err() != nil { // the lookups failed because of that
			return
		}
		refreshed()
		// There may be many recent callers, so they come after the configured users.
		before := u.members.version()
		if u.members.refresh(ctx); ctx.Err() == nil && u.members.version() != before {
			refreshed()
		}
	}
}

// forget forgets names that are not among the given ones. A name that was looked up
// lately stays: it may be in a configuration that is about to be in force.
func (u *Users) forget(names []string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.known, func(name string, k knownUser) bool {
		return time.Since(k.asked) > userKept && !slices.Contains(names, name)
	})
}
