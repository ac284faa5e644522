package identify

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// retryInterval is the least time between two retries of the unresolved names.
const retryInterval = 250 * time.Millisecond

// errOutdated means that only a renewed Directory has the caller's client.
var errOutdated = errors.New("the user's name has only just been resolved")

// awaitNames returns an error unless a caller can be matched safely.
//
// A name may be unresolved because the directory was down. If the caller has been found since, the
// name may be the caller's or that of one of their groups, and skipping it would give the caller a
// later client's permissions. So it is looked up again first.
func (d *Directory) awaitNames(ctx context.Context, uid uint32, m member) error {
	if d.checkNames(uid, m) == nil {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, userTime+time.Second, errLookupTimeout)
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
	return nil
}

// retry returns a channel that is closed after a lookup of the names that has not begun yet. One
// retry runs at a time, and all callers who arrive meanwhile share the next.
func (u *Users) retry(names unixNames) <-chan struct{} {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.nextRetry != nil {
		return u.nextRetry
	}
	done, previous, due := make(chan struct{}), u.lastRetry, u.retried.Add(retryInterval)
	u.nextRetry, u.lastRetry = done, done
	lookingUp.Go(func() {
		if previous != nil {
			<-previous
		}
		time.Sleep(time.Until(due))
		refreshed := u.beginRetry(done)
		if u.refresh(context.Background(), names); refreshed != nil {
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
		u.nextRetry, u.retried = nil, time.Now()
	}
	return u.refreshed
}
