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
)

func TestImpersonationIsTriedUntilTheClusterSeesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type step struct {
			name          string
			version       int // 0: no grant has the credential
			answer        error
			asks, ignored bool
		}
		var (
			m       Monitor
			current atomic.Pointer[step]
			asked   atomic.Bool
		)
		use := Use{"broker", "prod"}
		current.Store(new(step))
		go m.RunTrials(t.Context(), Options{Log: zap.NewNop(), Event: func(admin.Event) {}}, func(context.Context) map[Use]Trial {
			if current.Load().version == 0 {
				return nil
			}
			return map[Use]Trial{use: {current.Load().version, func(context.Context) error { asked.Store(true); return current.Load().answer }}}
		})
		for _, s := range []step{
			{"no answer", 1, io.EOF, true, false},
			{"ignored", 1, whoami.ErrIgnored, true, true},
			{"no answer again", 1, whoami.ErrUnknown, true, true},
			{"mended", 1, nil, true, false},
			{"unchanged", 1, nil, false, false},
			{"a new credential", 2, whoami.ErrIgnored, true, true},
			{"removed", 0, io.EOF, false, false},
			{"forbidden", 3, whoami.ErrForbidden, true, false},
		} {
			current.Store(&s)
			synctest.Sleep(maxPause + 10*interval)
			asks, ignored := asked.Swap(false), m.Watch(use, nil).ImpersonationIgnored()
			if shown := m.Describe(admin.CredentialStatus{Name: "broker"}).Error; asks != s.asks || ignored != s.ignored || (shown != "") != ignored {
				t.Errorf("%s: asks: %v, ignored: %v, status: %q", s.name, asks, ignored, shown)
			}
		}
	})
}
