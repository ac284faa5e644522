package identify

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// retryInterval is the least time between two retries of the unresolved names.
const retryInterval = 250 * time.Millisecond

// errOutdated means that the caller's client is known only after [Directory.Renewed].
var errOutdated = errors.New("the user's name has only just been resolved")

// awaitNames returns an error unless a caller can be matched safely.
//
// A configured name may be unresolved because the directory service was down. If the caller has been
// found since, the name may refer to the caller or to one of the caller's groups. Skipping it would give
// the caller a later client's permissions, so the name is looked up again first.
//
// If that lookup fails or times out, the caller gets 401. If it finds that the system does not know the name,
// the name matches nobody, and a later client may match the caller.
func (d *Directory) awaitNames(ctx context.Context, uid uint32, m member) error {
	if d.checkNames(uid, m) == nil {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, lookupTimeout+time.Second, errLookupTimeout)
	defer cancel()
	select {
	case <-d.system.retry(d.unresolved):
		return d.checkNames(uid, m)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// checkNames returns an error unless each name is resolved, or was not found by a lookup that began
// after the caller was found.
func (d *Directory) checkNames(uid uint32, m member) error {
	for _, name := range d.unresolved.users {
		switch r := d.system.users.get(name); {
		case r.err == nil && r.id == uid:
			return errOutdated
		case r.err != nil && r.notFound.Before(m.since):
			return fmt.Errorf("unixUser %q: %w", name, r.err)
		}
	}
	for _, name := range d.unresolved.groups {
		if r := d.system.groups.get(name); r.err != nil && r.notFound.Before(m.since) {
			return fmt.Errorf("unixGroup %q: %w", name, r.err)
		}
	}
	return d.checkNamesakes(uid, m)
}

// retry schedules a new lookup of the names and of all namesakes, and returns a channel that is closed when it has
// finished. One retry runs at a time, and all callers who arrive meanwhile share the next.
func (u *Users) retry(names unixNames) <-chan struct{} {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.nextRetry != nil {
		return u.nextRetry
	}
	done := make(chan struct{})
	previous := u.lastRetry
	due := u.retried.Add(retryInterval)
	u.nextRetry = done
	u.lastRetry = done
	userLookupGuard.Go(func() {
		if previous != nil {
			<-previous
		}
		time.Sleep(time.Until(due))
		refreshed := u.beginRetry(done)
		u.refresh(context.Background(), names, unixNames{u.users.all(), u.groups.all()}, lookupTimeout)
		if refreshed != nil {
			refreshed()
		}
	}, func() {
		u.beginRetry(done) // in case of a panic
		close(done)
	})
	return done
}

// beginRetry makes later callers wait for another retry, and returns the callback of [Users.Follow].
func (u *Users) beginRetry(done chan struct{}) (refreshed func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.nextRetry == done {
		u.nextRetry = nil
		u.retried = time.Now()
	}
	return u.refreshed
}
