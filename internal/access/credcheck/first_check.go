package credcheck

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// firstWait is how long requests wait for the first result, once their upstream responds. After that they are served
// without one, because a cluster does not have to say who calls.
const firstWait = 2 * time.Second

// firstCheck holds requests back until impersonation has been tried once. One of them makes that attempt, because the
// one in the background may be in its backoff, or hang since an outage.
//
// An outage does not end the wait. Otherwise the requests that keep coming during it would pass unchecked at its end.
type firstCheck struct {
	over     atomic.Bool
	turn     chan struct{}      // holds a value while a request works with the cluster
	failures map[string]failure // of the upstreams that do not respond; guarded by turn
}

type failure struct {
	err error
	at  time.Time
}

// firstAttempt is what the request whose turn it is can do.
type firstAttempt struct {
	upstream string
	ready    func() bool                 // whether the health checks find a server READY
	responds func(context.Context) error // asks the upstream itself
	try      func(context.Context)       // tries impersonation, and records the result
}

func (w Watched) awaitFirstCheck(ctx context.Context, on *forward.Cluster, upstream string, as *header.As) error {
	if _, err := w.Lease(ctx); err != nil { // a slow plugin must not use up the wait
		return err
	}
	// The request's user proves nothing if it is the credential's own.
	users := append([]*header.As{as}, whoami.Users(auth.Impersonation{User: header.PersonMark})...)
	return w.impersonation.first.await(ctx, firstAttempt{
		upstream: upstream,
		ready:    func() bool { return len(on.Upstreams.ReadyServers()) > 0 },
		responds: func(ctx context.Context) error { return on.Responds(ctx, upstream, w.Credential) },
		try: func(ctx context.Context) {
			w.impersonation.record(upstream, TryImpersonation(ctx, on, upstream, w.Credential, users))
		},
	})
}

// await returns nil once the wait is over, for this and all later requests. If the upstream does not respond, it returns
// that error, which the request would have got too.
func (f *firstCheck) await(ctx context.Context, a firstAttempt) error {
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if f.over.Load() {
		return nil
	}
	ctx = context.WithoutCancel(ctx) // so that impatient clients neither end the wait, nor begin it again and again
	if !a.ready() {
		if err := f.reach(ctx, a); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, firstWait)
	defer cancel()
	a.try(ctx)
	f.over.Store(true)
	f.failures = nil
	return nil
}

// reach asks an upstream whether it responds, but not again within a second of a failure.
func (f *firstCheck) reach(ctx context.Context, a firstAttempt) error {
	if last, failed := f.failures[a.upstream]; failed && time.Since(last.at) < interval {
		return last.err
	}
	ctx, cancel := context.WithTimeout(ctx, firstWait)
	defer cancel()
	err := a.responds(ctx)
	if err != nil {
		if f.failures == nil {
			f.failures = make(map[string]failure)
		}
		f.failures[a.upstream] = failure{err, time.Now()}
	}
	return err
}
