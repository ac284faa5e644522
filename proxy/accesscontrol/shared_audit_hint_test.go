package accesscontrol_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestAnErrorPointsOnlyToAnAuditLogThatExists(t *testing.T) {
	t.Parallel()
	for _, audited := range []bool{true, false} {
		r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
			if !audited {
				cfg.Audit.Level = audit.LevelNone
			}
		})
		r.Handle(testdaemon.Pods, fakeapi.Unauthorized())
		got := r.Do(http.MethodGet, testdaemon.Pods, "", "Authorization", "Bearer "+testdaemon.CarolToken)
		if got.Code != http.StatusBadGateway || strings.Contains(got.Body, "audit log") != audited {
			t.Errorf("with an audit log: %t: %d %s", audited, got.Code, got.Body)
		}
	}
}
