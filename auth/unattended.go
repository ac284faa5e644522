package auth

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/backoff"
)

// longestUnattendedPause is the upper limit of the pause between unattended fetches.
const longestUnattendedPause = 10 * time.Minute

type unattendedKey struct{}

// Unattended marks the context of a probe or a lookup, for which no client waits. An exec plugin
// may open a browser or ask for a second factor, so such a caller of Lease or Refused runs it
// sparingly:
//
//   - No plugin is run in idle mode: see [KubeconfigOptions.Rest].
//   - A user's plugin that has failed is not run until a client needs the credential, or the
//     kubeconfig changes.
//   - After a failure of a daemon's plugin, a 401, or a credential that arrived expired, fetches
//     back off exponentially from 5 s to 10 minutes.
//
// The token of a service account is requested as for any other caller.
func Unattended(ctx context.Context) context.Context {
	return context.WithValue(ctx, unattendedKey{}, true)
}

func isUnattended(ctx context.Context) bool { return ctx.Value(unattendedKey{}) != nil }

var errUnattended = errors.New("the next request of a client tries again")

// unattendedPause is the time in which unattended callers start no fetch.
type unattendedPause struct {
	until  time.Time
	length time.Duration
}

// extend starts a pause that is twice as long as the last one, unless a pause is still running.
// After a long time without a pause, it starts with the shortest one again.
func (p *unattendedPause) extend(now time.Time) {
	if now.Before(p.until) {
		return
	}
	if now.Sub(p.until) > longestUnattendedPause {
		p.length = 0
	}
	p.length = backoff.Next(p.length, forcedRefreshInterval, longestUnattendedPause)
	p.until = now.Add(p.length)
}

// mustWait returns an error if the caller may not start a fetch of s yet. The caller holds mu.
func (k *keeper) mustWait(ctx context.Context, s *sourceState) error {
	if k.rules.fromCluster {
		return nil
	}
	idle := s.Fetch != nil && k.rest.Resting()
	userPluginFailed := s.failures > 0 && !k.rules.trusted
	switch waits := idle || userPluginFailed || time.Now().Before(s.pause.until); {
	case !waits || !isUnattended(ctx):
		return nil
	case s.err != nil:
		return fmt.Errorf("%w (%w)", s.err, errUnattended)
	}
	return fmt.Errorf("%w (%w)", ErrNoNewerCredential, errUnattended)
}
