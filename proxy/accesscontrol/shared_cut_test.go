package accesscontrol_test

import (
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedLossOfAccessEndsOpenStreams ends what a client has open in every way there is, while
// another's goes on; the audit log says why, once.
func TestSharedLossOfAccessEndsOpenStreams(t *testing.T) {
	t.Parallel()
	everything := func(cfg *config.Configuration) *config.Client { return testdaemon.ClientOf(cfg, "alice") }
	for name, c := range map[string]struct {
		reason   string
		cut      func(*testdaemon.Shared)
		code     int  // of the client's next request
		onlyExec bool // the watch goes on
	}{
		"revoked": {reason: "revoked", code: 401, cut: func(r *testdaemon.Shared) {
			if cut, err := r.Daemon.Revoke("alice", time.Time{}, "left"); err != nil || cut != 2 {
				r.T.Errorf("revoked: %d cut, %v; want 2", cut, err)
			}
		}},
		"revoked for an hour": {reason: "revoked", code: 401, cut: func(r *testdaemon.Shared) {
			if _, err := r.Daemon.Revoke("alice", time.Now().Add(time.Hour), ""); err != nil {
				r.T.Error(err)
			}
		}},
		"client removed": {reason: "removed", code: 401, cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) { cfg.Clients = slices.Delete(cfg.Clients, 0, 1) })
		}},
		"token removed": {reason: "removed", code: 401, cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) { everything(cfg).Match = everything(cfg).Match[1:] })
		}},
		"token given to another": {reason: "removed", code: 200, cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) {
				everything(cfg).Match[0], testdaemon.ClientOf(cfg, "dave").Match[0] = testdaemon.TokenMatch("new"), testdaemon.TokenMatch(testdaemon.AliceToken)
			})
		}},
		"token expires in the past": {reason: "expired", code: 401, cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) { everything(cfg).Match[0].Expires = time.Now().Add(-time.Minute) })
		}},
		"grant removed": {reason: "removed", code: 403, cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) { everything(cfg).Grants = everything(cfg).Grants[1:] })
		}},
		"method no longer accepted": {reason: "removed", code: 401, cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) {
				cfg.Listeners[0].Identify = []identify.Method{identify.OIDC}
			})
		}},
		"policy narrowed": {reason: "policy", code: 403, onlyExec: true, cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) { everything(cfg).Grants[0].Policy = "read-only" })
		}},
		"policy of nothing": {reason: "policy", code: 403, cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) {
				cfg.Policies = append(cfg.Policies, policy.Config{Name: "nothing", Rules: []policy.Rule{{Verbs: []string{"get"}, NonResourceURLs: []string{"/nothing"}}}})
				everything(cfg).Grants[0].Policy = "nothing"
			})
		}},
		"another user": {reason: "policy", code: 200, cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) { everything(cfg).Grants[0].Impersonate.User = "alice2" })
		}},
		"one group less": {reason: "policy", code: 200, cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) { everything(cfg).Grants[0].Impersonate.Groups = []string{"dev"} })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
				testdaemon.ClientOf(cfg, "bob").Grants[0].Policy = "all"
			})
			watched := r.Servers[0].Watch(testdaemon.Pods, fakeapi.Text(200, "fine"))
			r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
			alice, bob := r.Open(testdaemon.AliceToken), r.Open(testdaemon.BobToken)
			c.cut(r)
			cut := 2
			if c.onlyExec {
				cut = 1
				alice.Watch.WantOpen(func() { watched.Send("ADDED", map[string]any{}) })
				alice.Tunnel.Rest()
			} else {
				alice.WantEnd()
			}
			if name != "method no longer accepted" { // which is not about alice alone
				bob.Watch.WantOpen(func() { watched.Send("ADDED", map[string]any{}) })
				bob.Tunnel.Echoes()
			}
			ended := map[string]int{"alice": cut}
			if name == "method no longer accepted" {
				ended["bob"] = 2
			}
			r.AwaitCut(c.reason, ended)
			if c.code != 0 {
				got := r.Ask(t, "DELETE "+testdaemon.Pods+"/p HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.AliceToken))
				if got.Code != c.code {
					t.Errorf("the next request: %d %s, want %d", got.Code, got.Body, c.code)
				}
			}
		})
	}
}

// TestSharedChangeOfCredentialEndsTunnels: a watch goes on with the new credential; what
// cannot go on does not keep the old one.
func TestSharedChangeOfCredentialEndsTunnels(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	tunnel := r.TunnelTo(testdaemon.AliceToken, testdaemon.PodExec, testdaemon.WebSocket)
	r.Reload(func(cfg *config.Configuration) { testdaemon.ClientOf(cfg, "alice").Grants[0].Credential = "other" })
	tunnel.Rest() // fails when it stays open
	r.AwaitCut("credential", map[string]int{"alice": 1})
}
