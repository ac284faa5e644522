//go:build slow

package admission_test

import (
	"strings"
	"testing"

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
			if rest := tunnel.Rest(); !strings.HasPrefix(rest, "\x88") {
				t.Errorf("before the tunnel's end came %q, want a close frame", rest)
			}
			r.AwaitCut("policy", map[string]int{"alice": 1})
		})
	}
}
