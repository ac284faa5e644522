package credcheck

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestImpersonationIsTriedUntilTheClusterSeesItAndWhileItIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type step struct {
			name          string
			version       int // 0: no grant has the credential
			used          bool
			answer        error
			asks, ignored bool
			events        int32
		}
		var (
			m       Monitor
			current atomic.Pointer[step]
			asked   atomic.Bool
			events  atomic.Int32
		)
		use := Use{"broker", "prod"}
		current.Store(new(step))
		o := Options{Log: zap.NewNop(), Event: func(admin.Event) { events.Add(1) }}
		try := func(context.Context, string) error {
			asked.Store(true)
			return current.Load().answer
		}
		go m.RunTrials(t.Context(), o, func(context.Context) map[Use]Trial {
			if current.Load().version == 0 {
				return nil
			}
			return map[Use]Trial{use: {current.Load().version, try}}
		})
		for _, s := range []step{
			{name: "no response", version: 1, answer: io.EOF, asks: true},
			{name: "no response, and idle", version: 1, answer: io.EOF},
			{name: "ignored", version: 1, used: true, answer: whoami.ErrIgnored, asks: true, ignored: true, events: 1},
			{name: "inconclusive", version: 1, answer: whoami.ErrUnknown, asks: true, ignored: true},
			{name: "repaired", version: 1, asks: true, events: 1},
			{name: "idle", version: 1, answer: whoami.ErrIgnored},
			{name: "used", version: 1, used: true, asks: true},
			{name: "a new credential", version: 2, answer: whoami.ErrIgnored, asks: true, ignored: true, events: 1},
			{name: "removed", answer: io.EOF},
			{name: "forbidden", version: 3, answer: whoami.ErrForbidden, asks: true},
		} {
			current.Store(&s)
			i := m.impersonationOf(use)
			if s.used {
				i.noteUse("a")
			}
			synctest.Sleep(2 * maxPause)
			asks := asked.Swap(false)
			ignored := i.ignored.Load() != nil
			shown := m.Describe(admin.CredentialStatus{Name: "broker"}).Error
			if n := events.Swap(0); asks != s.asks || ignored != s.ignored || (shown != "") != ignored || n != s.events {
				t.Errorf("%s: asks: %v, ignored: %v, status: %q, %d events", s.name, asks, ignored, shown, n)
			}
		}
	})
}

func TestAnUpstreamIsTriedAsSoonAsRequestsUseIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		var attempts atomic.Int32
		try := func(context.Context, string) error {
			attempts.Add(1)
			return nil
		}
		go m.RunTrials(t.Context(), Options{Log: zap.NewNop()}, func(context.Context) map[Use]Trial {
			return map[Use]Trial{{}: {1, try}}
		})
		synctest.Wait()
		for _, step := range []struct {
			upstream string
			attempts int32
		}{{"a", 2}, {"a", 2}, {"b", 4}} { // the last attempt goes to both
			m.impersonationOf(Use{}).noteUse(step.upstream)
			synctest.Sleep(2 * interval)
			if got := attempts.Load(); got != step.attempts {
				t.Errorf("after a request to %s: %d attempts, want %d", step.upstream, got, step.attempts)
			}
		}
	})
}

func TestANewVersionDoesNotWaitForAnAttemptThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		var reloaded atomic.Bool
		go m.RunTrials(t.Context(), Options{Log: zap.NewNop(), Event: func(admin.Event) {}}, func(context.Context) map[Use]Trial {
			if reloaded.Load() {
				return map[Use]Trial{{}: {2, returns(whoami.ErrIgnored)}}
			}
			return map[Use]Trial{{}: {1, hang}}
		})
		synctest.Wait()
		reloaded.Store(true)
		synctest.Sleep(interval)
		if m.impersonationOf(Use{}).ignored.Load() == nil {
			t.Error("the new version was not tried")
		}
	})
}

func TestAnAttemptIsRepeatedAfterAPanic(t *testing.T) {
	plant.At(t, "trial of impersonation")
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		go m.RunTrials(t.Context(), Options{Log: zap.NewNop(), Event: func(admin.Event) {}}, func(context.Context) map[Use]Trial {
			return map[Use]Trial{{}: {1, returns(whoami.ErrIgnored)}}
		})
		synctest.Sleep(3 * interval)
		if m.impersonationOf(Use{}).ignored.Load() == nil {
			t.Error("no further attempt was made")
		}
	})
}
