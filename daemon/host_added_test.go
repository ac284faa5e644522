package daemon_test

import (
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestAHostThatWasAddedSinceTheLastReloadIsSilentUntilItIsRemoved(t *testing.T) {
	withHosts(t, func(t *testing.T, h *simulatedHosts) {
		h.start("b")
		a := h.start("a", func(r *testdaemon.Shared, c *config.Configuration) { c.Host = &config.Host{Path: r.Path("host.yaml")} })
		a.File("host.yaml", `{name: a, address: 127.0.0.1, peers: [
  {name: b, address: 127.0.0.2}, {name: b.example.org, address: 127.0.0.1}, {name: c.example.org, address: 127.0.0.3}]}`)
		wantSilent := func(want ...string) {
			t.Helper()
			done, err := daemon.Operations(a.Daemon).Drain("test", a.Servers[0].Addr, true)
			if err != nil || !slices.Equal(done.Hosts.Silent, want) {
				t.Errorf("%+v, %v; want %q to be silent", done.Hosts, err, want)
			}
		}
		wantSilent("c.example.org")
		if _, err := daemon.Operations(a.Daemon).RemoveHost(t.Context(), "c.example.org", true); err != nil {
			t.Fatal(err)
		}
		wantSilent()
	})
}
