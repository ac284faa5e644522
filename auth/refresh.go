package auth

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/run/backoff"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// The backoff after a failed fetch starts at firstBackoff. It doubles up to maxBackoff for a trusted
	// kubeconfig or a service account's token, and up to daemonBackoff for a configured plugin, whose retries can
	// lock an account. For any other kubeconfig it does not grow, so that the first command after a login works.
	firstBackoff  = time.Second
	maxBackoff    = 10 * time.Second
	daemonBackoff = time.Minute
	// forcedRefreshInterval is the shortest time between two refreshes that an upstream's 401 forces.
	// Without it, each refused request would run the plugin.
	forcedRefreshInterval = 5 * time.Second
)

var (
	// ErrNoNewerCredential is returned by [Kubeconfig.Refused] if a refresh returned the
	// same credential, or was made a moment ago.
	ErrNoNewerCredential = errors.New("no newer credential")
	// ErrClosed is returned when a credential would have to be fetched after Close.
	ErrClosed = errors.New("closed")

	// errExpired fails a fetch whose result has already expired. Without the backoff after a failure,
	// such a fetch would be repeated in a tight loop.
	errExpired = errors.New("the returned credential has already expired: check this machine's clock")
)

var (
	fetchGuard   = guard.At("credential fetch")
	refreshGuard = guard.At("refused credential")
)

// call is a refresh in progress that any number of requests wait for.
type call struct {
	done  chan struct{} // closed at the end
	err   error         // may be read once done is closed
	ended bool          // the fetch has returned: it did not panic
}

// wait waits for the end of c or of ctx.
func (c *call) wait(ctx context.Context) error {
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Lease returns the credential to use now. While the credential is valid, that costs one atomic
// load. In the last fifth of its lifetime, a renewal starts in the background. If it has expired,
// or none was fetched yet, Lease fetches one. All callers then share one run of the plugin, and
// each waits as long as its own ctx allows. After a failed fetch, Lease fails at once until the
// next attempt is due. See [Unattended] for callers that no client waits for.
func (k *keeper) Lease(ctx context.Context) (*Lease, error) {
	l := k.lease.Load()
	if l == nil {
		return k.acquire(ctx)
	}
	v := &l.validity
	if v.RenewAt.IsZero() && v.Until.IsZero() {
		return l, nil
	}
	now := time.Now()
	if !v.Usable(now) {
		return k.acquire(ctx)
	}
	if v.Due(now) {
		k.renew(ctx)
	}
	return l, nil
}

// renew starts a fetch in the background, unless one is running or the backoff after a failure is not
// over.
func (k *keeper) renew(ctx context.Context) {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, _ = k.begin(ctx, k.loaded.source) // Errors are logged when they happen.
}

// acquire waits for a credential that can be used.
func (k *keeper) acquire(ctx context.Context) (*Lease, error) {
	for {
		k.mu.Lock()
		if l := k.lease.Load(); l != nil && l.validity.Usable(time.Now()) {
			k.mu.Unlock()
			return l, nil
		}
		s := k.loaded.source
		c, err := k.begin(ctx, s)
		k.mu.Unlock()
		if err == nil {
			err = c.wait(ctx)
		}
		if err == nil {
			continue
		}
		if ctx.Err() == nil && k.replaced(s) {
			continue // The kubeconfig has changed: the source that failed is no longer used.
		}
		return nil, k.unavailable(s, k.markPermanent(s, err))
	}
}

// replaced reports whether s is no longer the source.
func (k *keeper) replaced(s *sourceState) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.loaded.source != s
}

// begin joins or starts the fetch of s, which is the current source. mu is held.
func (k *keeper) begin(ctx context.Context, s *sourceState) (*call, error) {
	if s.call != nil {
		return s.call, nil
	}
	now := time.Now()
	if err := k.snapshot.Load().cannotFetch(now); err != nil {
		return nil, err
	}
	switch {
	case now.Before(s.retryAt):
		return nil, fmt.Errorf("%w (next attempt in %s)", s.err, s.retryAt.Sub(now).Round(100*time.Millisecond))
	case k.closed:
		return nil, ErrClosed
	}
	if err := k.mustWait(ctx, s); err != nil {
		return nil, err
	}
	c := &call{done: make(chan struct{})}
	s.call = c
	c.err = guard.ErrPanicked // until the fetch ends in another way
	fetchGuard.GoIn(&k.calls, func() { k.fetch(s, c) }, func() { k.finishFetch(s, c) })
	return c, nil
}

// fetch asks s for a credential and publishes it.
func (k *keeper) fetch(s *sourceState, c *call) {
	started := time.Now()
	ctx, cancel := context.WithTimeoutCause(k.ctx, s.Timeout, fmt.Errorf("no response within %s", s.Timeout))
	defer cancel()
	fetched, err := s.Fetch(ctx)
	took := time.Since(started).Round(time.Millisecond)
	if err == nil {
		fetched = fetched.Withheld(time.Now(), k.rules.leeway)
		if !fetched.Validity.Usable(time.Now()) {
			err = errExpired
		}
	}
	if err != nil {
		err = unavailable.NotFetched.Wrap(err) // even if the credential that requests this one has expired
		k.failed(s, c, k.explain(s, err, ctx.Err() != nil), took)
		return
	}
	k.publish(func() {
		s.call = nil
		s.credential = fetched
		if s.failures > 0 {
			k.log.Info("credential obtained again", zap.String("source", s.Kind))
			s.pause = unattendedPause{}
		}
		if expiry := fetched.Validity.Expiry; !expiry.IsZero() && expiry.Before(time.Now()) {
			s.pause.extend(time.Now())
		}
		s.resetBackoff()
	})
	c.err = nil
	c.ended = true
	k.refreshed("ok")
	k.notify()
	k.log.Debug("credential fetched",
		zap.String("source", s.Kind), zap.Duration("took", took), zap.Time("expires", fetched.Validity.Expiry))
}

// finishFetch wakes the callers that wait for a fetch. It records a fetch that has panicked as failed.
func (k *keeper) finishFetch(s *sourceState, c *call) {
	defer close(c.done)
	if !c.ended {
		k.failed(s, c, c.err, 0)
	}
}

func (k *keeper) failed(s *sourceState, c *call, err error, took time.Duration) {
	c.err = err
	c.ended = true
	k.mu.Lock()
	s.call = nil
	s.err = err
	s.failures++
	if s.failures == 1 {
		s.failingSince = time.Now()
	}
	s.retryAt = time.Now().Add(backoff.Exponential(firstBackoff, k.rules.maxBackoff, s.failures-1))
	if k.rules.fromCluster { // the cluster may have recovered while the request hung
		s.retryAt = s.retryAt.Add(-took)
	}
	s.pause.extend(time.Now())
	first := s.failures == 1
	k.takeSnapshot()
	k.mu.Unlock()
	k.onRefresh(k.name, "error")
	if first && k.ctx.Err() == nil { // further failures in a row usually have the same reason
		k.log.Warn("cannot obtain credential", zap.String("source", s.Kind), zap.Duration("took", took), zap.Error(err))
	}
}

// resetBackoff forgets failures: the next fetch may begin at once. mu is held.
func (s *sourceState) resetBackoff() {
	s.failures = 0
	s.retryAt = time.Time{}
	s.err = nil
}

// Refused reports that an upstream responded 401 to a request with l, and returns a lease with
// another credential. If there is none yet, Refused forces a refresh: it reads the kubeconfig and
// the token file again, and runs the plugin. All callers share that refresh, which happens at most
// every 5 s, and each waits as long as its own ctx allows. If no newer credential can be obtained,
// l remains in use, and the error is [ErrNoNewerCredential] or the reason for the failure.
func (k *keeper) Refused(ctx context.Context, l *Lease) (*Lease, error) {
	if newer := k.newerThan(l); newer != nil {
		return newer, nil
	}
	k.mu.Lock()
	s := k.loaded.source
	c, err := k.beginForcedRefresh(ctx, l)
	k.mu.Unlock()
	if err == nil {
		err = c.wait(ctx)
	}
	if newer := k.newerThan(l); newer != nil {
		return newer, nil
	}
	if err == nil {
		err = ErrNoNewerCredential
	}
	return nil, k.unavailable(s, err)
}

// newerThan returns the current lease if it can be used and has another credential than l.
func (k *keeper) newerThan(l *Lease) *Lease {
	if current := k.lease.Load(); current != nil && !current.same(l) && current.validity.Usable(time.Now()) {
		return current
	}
	return nil
}

// beginForcedRefresh joins or starts a forced refresh. mu is held.
func (k *keeper) beginForcedRefresh(ctx context.Context, l *Lease) (*call, error) {
	now := time.Now()
	switch {
	case k.forcedRefresh != nil:
		return k.forcedRefresh, nil
	case k.closed:
		return nil, ErrClosed
	case now.Before(k.nextForcedRefresh):
		return nil, ErrNoNewerCredential
	}
	if err := k.mustWait(ctx, k.loaded.source); err != nil {
		return nil, err
	}
	k.nextForcedRefresh = now.Add(forcedRefreshInterval)
	if isUnattended(ctx) {
		k.loaded.source.pause.extend(now)
	}
	c := &call{done: make(chan struct{})}
	k.forcedRefresh = c
	c.err = guard.ErrPanicked // until the refresh ends in another way
	refreshGuard.GoIn(&k.calls, func() { c.err = k.refresh(l) }, func() {
		k.mu.Lock()
		k.forcedRefresh = nil
		k.mu.Unlock()
		close(c.done)
	})
	return c, nil
}

// refresh looks for a credential other than l's: in the files, then from the
// plugin.
func (k *keeper) refresh(l *Lease) error {
	k.reload(k.ctx, true)
	if k.newerThan(l) != nil {
		return nil
	}
	k.mu.Lock()
	s := k.loaded.source
	if s.Fetch == nil {
		k.mu.Unlock()
		return nil
	}
	c, err := k.begin(k.ctx, s)
	k.mu.Unlock()
	if err != nil {
		return err
	}
	return c.wait(k.ctx)
}
