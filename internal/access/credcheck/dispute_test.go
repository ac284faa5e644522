package credcheck

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
)

// At the first check, one server still has a revoked token in its cache.
func TestADisputedCredentialIsCheckedAgainWithoutRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		var checks atomic.Int32
		go m.Run(t.Context(), Options{
			Check:    func(context.Context, Use) (bool, error) { return checks.Add(1) > 1, nil },
			Disputed: func(Use) bool { return checks.Load() == 1 },
			Log:      zap.NewNop(), Event: func(admin.Event) {},
		})
		w := m.Watch(Use{"ann", "prod"}, nil)
		w.MarkSuspect()
		if <-time.After(30 * time.Second); checks.Load() != 1 || w.IsRefused(false) {
			t.Errorf("%d checks within 30 s, want one that passes", checks.Load())
		}
		if <-time.After(2 * time.Second); !w.IsRefused(false) {
			t.Error("the credential is not refused")
		}
	})
}
