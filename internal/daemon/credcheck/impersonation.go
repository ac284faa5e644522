package credcheck

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
)

// firstWait is how long requests wait for the first result, once a server is READY. After that they are served
// without one, because a cluster does not have to say who calls.
const firstWait = 2 * time.Second

// impersonation is what is known about the effect of impersonation for one [Use]. It outlives reloads.
type impersonation struct {
	monitor *Monitor
	use     Use

	ignored  atomic.Pointer[ignoredAt] // nil unless the latest result was [whoami.ErrIgnored]
	waitOver atomic.Bool               // requests no longer wait for a result
	used     atomic.Bool               // a request has relied on impersonation since the last attempt began
	upstream atomic.Pointer[string]    // where the latest such request went
	turn     chan struct{}             // holds a value while a waiting request makes an attempt
}

// ignoredAt is the result of an attempt that has found impersonation ignored.
type ignoredAt struct {
	upstream string // may be empty
	err      error
}

func (m *Monitor) impersonationOf(use Use) *impersonation {
	i, _ := m.impersonations.LoadOrStore(use, &impersonation{monitor: m, use: use, turn: make(chan struct{}, 1)})
	return i.(*impersonation)
}

// ImpersonationIgnored reports whether a request as a user would run as the credential's own user instead. If as is
// nil, the request impersonates whom the credential's kubeconfig names, if anybody.
func (w Watched) ImpersonationIgnored(as *header.As) bool {
	return w.impersonation.ignored.Load() != nil && (as != nil || w.As() != nil)
}

// CheckImpersonation is called before a request is sent to an upstream, which is "" if none is chosen yet. It returns
// [whoami.ErrIgnored] if [Watched.ImpersonationIgnored] is true. The first requests wait for a result: see
// [impersonation.await].
func (w Watched) CheckImpersonation(ctx context.Context, on *forward.Cluster, upstream string, as *header.As) error {
	if as = cmp.Or(as, w.As()); as == nil {
		return nil
	}
	i := w.impersonation
	i.noteUse(upstream)
	if !i.waitOver.Load() {
		if _, err := w.Lease(ctx); err != nil { // a slow plugin must not use up the wait
			return err
		}
		try := func(ctx context.Context, upstream string) error {
			return TryImpersonation(ctx, on, upstream, w.Credential, []*header.As{as})
		}
		if err := i.await(ctx, try, func() bool { return len(on.ReadyServers()) > 0 }); err != nil {
			return err
		}
	}
	if i.ignored.Load() != nil {
		return whoami.ErrIgnored
	}
	return nil
}

// noteUse runs for each request, so it writes only what has changed.
func (i *impersonation) noteUse(upstream string) {
	if !i.used.Load() {
		i.used.Store(true)
	}
	if last := i.upstream.Load(); upstream != "" && (last == nil || *last != upstream) {
		i.upstream.Store(new(upstream))
	}
}

// nextUpstream returns where the next attempt should go, or "". Only one of a cluster's addresses may be a gateway.
func (i *impersonation) nextUpstream() string {
	if ignored := i.ignored.Load(); ignored != nil && ignored.upstream != "" {
		return ignored.upstream
	}
	if last := i.upstream.Load(); last != nil {
		return *last
	}
	return ""
}

// await ends the wait for the first result, for this and all later requests. The waiting requests make the attempts
// themselves, one at a time, because the one in the background may be in its backoff, or hang since an outage.
//
// While no server is READY, an attempt that fails or hangs does not end the wait. await then returns its error, which
// the request would have got too. Otherwise the requests that keep coming during an outage would pass unchecked at
// its end.
func (i *impersonation) await(ctx context.Context, try Try, ready func() bool) error {
	for {
		wasReady := ready()
		err := i.takeTurn(ctx, try)
		switch {
		case i.waitOver.Load():
			return nil
		case ctx.Err() != nil, !ready():
			return err
		case wasReady:
			i.waitOver.Store(true)
			return nil
		}
	}
}

// takeTurn makes an attempt within [firstWait], unless another request's has ended the wait.
func (i *impersonation) takeTurn(ctx context.Context, try Try) error {
	ctx, cancel := context.WithTimeout(ctx, firstWait)
	defer cancel()
	select {
	case i.turn <- struct{}{}:
		defer func() { <-i.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if i.waitOver.Load() {
		return nil
	}
	upstream := i.nextUpstream()
	err := try(ctx, upstream)
	if errors.Is(err, whoami.ErrIgnored) || !i.waitOver.Load() { // only the background tries all users, and lifts a refusal
		i.record(upstream, err)
	}
	return err
}

// record stores the result of an attempt, and reports whether it shows that impersonation has an effect. After an
// inconclusive attempt, the earlier result stays.
func (i *impersonation) record(upstream string, err error) (honored bool) {
	switch {
	case err == nil, errors.Is(err, whoami.ErrForbidden): // a refusal also shows that the headers arrived
		i.ignored.Store(nil)
		honored = true
	case errors.Is(err, whoami.ErrIgnored):
		i.monitor.everIgnored.Store(i.use, i)
		i.ignored.Store(&ignoredAt{upstream, err})
	case errors.Is(err, whoami.ErrServerError):
		return false
	case errors.Is(err, whoami.ErrUnknown), errors.Is(err, whoami.ErrRefused): // waiting longer would not help
	default:
		return false
	}
	i.waitOver.Store(true)
	return honored
}

// Try makes one attempt, preferably at an upstream, and returns the result of [TryImpersonation].
type Try func(ctx context.Context, upstream string) error

// TryImpersonation runs [whoami.Post.Try] with a credential, preferably at an upstream.
func TryImpersonation(ctx context.Context, on *forward.Cluster, upstream string, with *auth.Credential, users []*header.As) error {
	return whoami.Post(func(as *header.As, path string, body []byte) (int, []byte, error) {
		got, err := forward.PostAs(ctx, on, upstream, with, as, path+"?timeout=5s", body)
		return got.Status, got.Body, err
	}).Try(users)
}
