//go:build slow

package daemon_test

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestABackupThatIsRestoredAfterTheStartRevokes(t *testing.T) {
	t.Parallel()
	for name, then := range map[string]func(*testing.T, *testdaemon.Shared){
		"the daemon runs on": func(t *testing.T, r *testdaemon.Shared) {
			t.Helper()
			testdaemon.Eventually(t, "alice is refused", func() bool { return r.Get(testdaemon.Pods, testdaemon.AliceToken) != nil })
		},
		"the daemon stops at once": func(*testing.T, *testdaemon.Shared) {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, c *config.Configuration) { c.StateFile = r.Path("state") })
			r.Revoke("bob")
			succeed(t, r.Get(testdaemon.Pods, testdaemon.AliceToken))
			r.File("state", `{"version": 1, "recorded": "2020-01-01T00:00:00Z", "revoked": [{"client": "alice"}]}`)
			then(t, r)
			testdaemon.Stop(t, r.Daemon)
			state, err := decision.ReadState(r.Path("state"))
			if err != nil || !state.Refuses("alice", time.Now()) || !state.Refuses("bob", time.Now()) {
				t.Errorf("the file has %+v (%v), want both revocations", state, err)
			}
		})
	}
}
