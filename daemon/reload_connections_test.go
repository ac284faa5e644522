package daemon_test

import (
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestAConnectionWithOutdatedSettingsClosesAfterItsNextResponse(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		listener string
		edit     func(all []config.Listener)
	}{
		"TLS is turned on": {"proxy", func(all []config.Listener) { all[0].TLS = all[1].TLS }},
		"TLS is turned off": {"tls", func(all []config.Listener) {
			all[1].TLS = nil
			all[1].Identify = all[0].Identify
		}},
		"the listener becomes shared": {"single", func(all []config.Listener) {
			all[3] = all[0]
			all[3].Name = "single"
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
				cfg.Listeners = append(cfg.Listeners, singleListener("single"))
			})
			r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
			tunnel := r.TunnelTo(testdaemon.AliceToken, testdaemon.PodExec, testdaemon.WebSocket)
			request := testdaemon.Lines("GET /x HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken))
			w := r.Connect(test.listener)
			w.Send(request)
			w.Receive("GET")
			r.Reload(func(cfg *config.Configuration) { test.edit(cfg.Listeners) })
			w.Send(request)
			if got := w.Receive("GET"); got.Code != http.StatusOK {
				t.Errorf("got %d %s, want 200", got.Code, got.Body)
			}
			w.Rest() // fails when it stays open
			tunnel.Echoes()
		})
	}
}
