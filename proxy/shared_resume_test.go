package proxy_test

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/relay"
)

// TestSharedAWatchResumesWithTheRightsOfThen: what a client may no longer do, it cannot
// go on with, although nobody refuses it anything while all API servers are down.
func TestSharedAWatchResumesWithTheRightsOfThen(t *testing.T) {
	t.Parallel()
	for reason, change := range map[string]func(r *relay.Shared){
		"revoked": func(r *relay.Shared) { r.Revoke("alice") },
		"policy": func(r *relay.Shared) {
			r.Reload(func(cfg *config.Configuration) {
				cfg.Policies[1].Rules[0].Resources = []string{"services"}
				relay.ClientOf(cfg, "alice").Grants[0].Policy = cfg.Policies[1].Name
			})
		},
		"expired": func(r *relay.Shared) {
			r.Reload(func(cfg *config.Configuration) {
				relay.ClientOf(cfg, "alice").Match[0].Expires = time.Now().Add(-time.Second)
			})
		},
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			r := relay.StartShared(t, 1)
			r.Servers[0].Watch(relay.Pods, nil)
			w := r.Watch(relay.AliceToken, "resourceVersion=5")
			r.Servers[0].Down()
			r.AwaitState(0, "DOWN")
			change(r)
			w.WantEnd()
			r.Servers[0].Up()
			r.AwaitState(0, "READY")
			if n := len(r.Servers[0].Requests("GET " + relay.Pods)); n != 1 {
				t.Errorf("the API server got %d watches, want the first one only", n)
			}
			r.AwaitCut(reason, map[string]int{"alice": 1})
		})
	}
}
