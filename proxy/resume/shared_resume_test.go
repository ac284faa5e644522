package resume_test

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// TestSharedResumeChecksTheClientsCurrentRights: what a client may no longer do, it cannot
// go on with, although nobody refuses it anything while all API servers are down.
func TestSharedResumeChecksTheClientsCurrentRights(t *testing.T) {
	t.Parallel()
	for reason, change := range map[string]func(r *testdaemon.Shared){
		"revoked": func(r *testdaemon.Shared) { r.Revoke("alice") },
		"policy": func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) {
				cfg.Policies[1].Rules[0].Resources = []string{"services"}
				testdaemon.ClientOf(cfg, "alice").Grants[0].Policy = cfg.Policies[1].Name
			})
		},
		"expired": func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) {
				testdaemon.ClientOf(cfg, "alice").Match[0].Expires = time.Now().Add(-time.Second)
			})
		},
	} {
		testnet.Run(t, reason, func(t *testing.T) {
			r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) { testdaemon.QuickProbes(cfg) })
			r.Servers[0].Watch(testdaemon.Pods, nil)
			w := r.Watch(testdaemon.AliceToken, "resourceVersion=5")
			r.Servers[0].Down()
			r.AwaitState(0, "DOWN")
			change(r)
			w.WantEnd()
			r.Servers[0].Up()
			r.AwaitState(0, "READY")
			if n := len(r.Servers[0].Requests("GET " + testdaemon.Pods)); n != 1 {
				t.Errorf("the API server got %d watches, want the first one only", n)
			}
			r.AwaitCut(reason, map[string]int{"alice": 1})
		})
	}
}
