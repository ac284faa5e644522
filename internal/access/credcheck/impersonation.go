package credcheck

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// impersonation is what is known about the effect of impersonation for one [Use]. It outlives reloads.
type impersonation struct {
	monitor *Monitor
	use     Use

	ignored atomic.Pointer[ignoredAt] // nil unless the latest result was [whoami.ErrIgnored]
	usedAt  atomic.Pointer[[]string]  // the upstreams that requests have gone to since the last attempt began
	first   firstCheck
}

// ignoredAt is the result of an attempt that has found impersonation ignored.
type ignoredAt struct {
	upstream string // may be empty
	err      error
}

func (m *Monitor) impersonationOf(use Use) *impersonation {
	i, _ := m.impersonations.LoadOrStore(use, &impersonation{monitor: m, use: use, first: firstCheck{turn: make(chan struct{}, 1)}})
	return i.(*impersonation)
}

// ImpersonationIgnored reports whether a request as a user would run as the credential's own user instead. If as is
// nil, the request impersonates whom the credential's kubeconfig names, if anybody.
func (w Watched) ImpersonationIgnored(as *header.As) bool {
	return w.impersonation.ignored.Load() != nil && (as != nil || w.As() != nil)
}

// CheckImpersonation is called before a request is sent to an upstream, which is "" if none is chosen yet. It returns
// [whoami.ErrIgnored] if [Watched.ImpersonationIgnored] is true. The first requests wait for a result: see [firstCheck].
func (w Watched) CheckImpersonation(ctx context.Context, on *forward.Cluster, upstream string, as *header.As) error {
	if as = cmp.Or(as, w.As()); as == nil {
		return nil
	}
	i := w.impersonation
	i.noteUse(upstream)
	if !i.first.over.Load() {
		if err := w.awaitFirstCheck(ctx, on, upstream, as); err != nil {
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
	for upstream != "" {
		old := i.usedAt.Load()
		var known []string
		if old != nil {
			known = *old
		}
		if slices.Contains(known, upstream) || i.usedAt.CompareAndSwap(old, new(append(slices.Clip(known), upstream))) {
			return
		}
	}
}

// takeUpstreams returns where the next attempt has to go, since only some of a cluster's addresses may be a gateway.
// "" stands for any upstream.
func (i *impersonation) takeUpstreams() (upstreams []string) {
	if used := i.usedAt.Swap(nil); used != nil {
		upstreams = *used
	}
	if ignored := i.ignored.Load(); ignored != nil && !slices.Contains(upstreams, ignored.upstream) {
		upstreams = slices.Concat([]string{ignored.upstream}, upstreams)
	}
	if len(upstreams) == 0 {
		return []string{""}
	}
	return upstreams
}

// record stores the result of an attempt at an upstream, and reports whether it shows that impersonation has an effect
// there. After an inconclusive attempt, the earlier result stays.
func (i *impersonation) record(upstream string, err error) (honored bool) {
	switch {
	case err == nil, errors.Is(err, whoami.ErrForbidden): // a refusal also shows that the headers arrived
		if ignored := i.ignored.Load(); ignored != nil && ignored.upstream == upstream {
			i.ignored.CompareAndSwap(ignored, nil)
		}
		honored = true
	case errors.Is(err, whoami.ErrIgnored):
		i.monitor.everIgnored.Store(i.use, i)
		i.ignored.Store(&ignoredAt{upstream, err})
	default:
		return false
	}
	i.first.over.Store(true)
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
