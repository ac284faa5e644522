package daemon_test

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// TestSharedMintedTokenExpires: nothing new comes with an expired token of
// kuberelay credential, and what was opened with it goes on until the client
// loses the right to it. A configured token that has expired does end what it has
// opened.
func TestSharedMintedTokenExpires(t *testing.T) {
	testenv.NeedLinux(t, "the user ID to which a minted token is bound")
	t.Parallel()
	for name, c := range map[string]struct {
		reason string
		others []string // whom it ends, too
		cut    func(*testdaemon.Shared)
	}{
		"revoked": {reason: "revoked", cut: func(r *testdaemon.Shared) {
			if cut, err := r.Daemon.Revoke("local", time.Time{}, "left"); err != nil || cut != 2 {
				r.T.Errorf("revoked: %d cut, %v; want 2", cut, err)
			}
		}},
		"client removed": {reason: "removed", cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) {
				cfg.Clients = slices.DeleteFunc(cfg.Clients, func(c config.Client) bool { return c.Name == "local" })
			})
		}},
		"uid given to another": {reason: "removed", cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) {
				testdaemon.ClientOf(cfg, "bob").Match = testdaemon.ClientOf(cfg, "local").Match
				testdaemon.ClientOf(cfg, "local").Match = []identify.Match{testdaemon.TokenMatch("another")}
			})
		}},
		"grant removed": {reason: "removed", cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) { testdaemon.ClientOf(cfg, "local").Grants[0].Cluster = "other" })
		}},
		"policy narrowed": {reason: "policy", cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) {
				cfg.Policies[1].Rules[0].Resources = []string{"services"}
				testdaemon.ClientOf(cfg, "local").Grants[0].Policy = "read-only"
			})
		}},
		"method no longer accepted": {reason: "removed", others: []string{"alice"}, cut: func(r *testdaemon.Shared) {
			r.Reload(func(cfg *config.Configuration) { cfg.Listeners[0].Identify = []identify.Method{identify.OIDC} })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var until time.Time // of a configured token
			r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
				testdaemon.ClientOf(cfg, "carol").Match[0].Expires = until
			})
			watched := r.Servers[0].Watch(testdaemon.Pods, fakeapi.Text(200, "fine"))
			r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
			minted, expires := r.Daemon.Mint("local", uint32(os.Getuid()), -time.Minute)
			r.Daemon.SetClock(func() time.Time { return expires.Add(-time.Hour) })
			r.Reload(func(*config.Configuration) {})
			local, alice, carol := r.Open(minted), r.Open(testdaemon.AliceToken), r.Open(testdaemon.CarolToken)
			until = expires
			r.Daemon.SetClock(time.Now)
			r.Reload(func(*config.Configuration) {})
			carol.WantEnd() // so the streams have been checked
			goOn := func(o testdaemon.OpenStreams) {
				t.Helper()
				o.Watch.WantOpen(func() { watched.Send("ADDED", map[string]any{}) })
				const frame = "\x82\x05hello" // whole, so that a close frame may follow
				o.Tunnel.Send(frame)
				o.Tunnel.Expect(frame)
			}
			goOn(local)
			if got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": expired"+testdaemon.Bearer(minted)); got.Code != 401 {
				t.Errorf("with the expired token: answer %d %s", got.Code, got.Body)
			}
			if arrived := r.Arrived("expired"); len(arrived) != 0 {
				t.Errorf("arrived: %+v", arrived)
			}
			r.AwaitCut("expired", map[string]int{"carol": 2})

			c.cut(r)
			local.WantEnd()
			ended := map[string]int{"local": 2}
			for _, other := range c.others {
				ended[other] = 2
			}
			r.AwaitCut(c.reason, ended)
			if c.others == nil {
				goOn(alice)
			}
		})
	}
}
