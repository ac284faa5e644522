package accesscontrol_test

import (
	"testing"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedChangedGrantEndsStreamsThatImpersonateTheirOwnUser: --as oneself keeps the UID and
// the extras of the grant, and ends with them.
func TestSharedChangedGrantEndsStreamsThatImpersonateTheirOwnUser(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*config.Grant){
		"another UID": func(g *config.Grant) { g.Impersonate.UID = "8" },
		"an extra":    func(g *config.Grant) { g.Impersonate.Extra = map[string][]string{"scope": {"read"}} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := testdaemon.StartShared(t, 1)
			r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
			tunnel := r.TunnelTo(testdaemon.AliceToken, testdaemon.PodExec, testdaemon.WebSocket+"\nImpersonate-User: alice\nImpersonate-Group: dev")
			r.Reload(func(cfg *config.Configuration) { edit(&testdaemon.ClientOf(cfg, "alice").Grants[0]) })
			if rest := tunnel.Rest(); !testdaemon.IsReason(rest) {
				t.Errorf("before the tunnel's end came %q, want the reason", rest)
			}
			r.AwaitCut("policy", map[string]int{"alice": 1})
		})
	}
}

func TestAStreamThatImpersonatesAnotherUserEndsWithThatPermission(t *testing.T) {
	t.Parallel()
	for name, left := range map[string]auth.AllowedImpersonation{
		"the user is removed":  {Users: []string{"auditor"}, Groups: []string{"ops"}},
		"the group is removed": {Users: []string{"auditor", "deployer"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
				testdaemon.ClientOf(cfg, "alice").AllowImpersonation = auth.AllowedImpersonation{
					Users: []string{"auditor", "deployer"}, Groups: []string{"ops"},
				}
			})
			r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
			exec := func(as string) *testdaemon.Wire {
				return r.TunnelTo(testdaemon.AliceToken, testdaemon.PodExec, testdaemon.WebSocket+as)
			}
			exec("\nImpersonate-User: auditor")
			deployer := exec("\nImpersonate-User: deployer\nImpersonate-Group: ops")
			r.Reload(func(cfg *config.Configuration) { testdaemon.ClientOf(cfg, "alice").AllowImpersonation = left })
			if rest := deployer.Rest(); !testdaemon.IsReason(rest) {
				t.Errorf("before the tunnel's end came %q, want the reason", rest)
			}
			r.AwaitCut("policy", map[string]int{"alice": 1})
			r.Await("the auditor's session alone is open", func() bool { return r.OpenOf("alice") == 1 })
		})
	}
}
