package cluster

import (
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestAClusterMovesTheWatchesOfAFrozenServer(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		c := run(t, all)
		frozen := all[0].Addr
		for _, s := range all {
			c.awaitState(s.Addr, "READY")
		}
		all[0].Handle("GET /readyz", fakeapi.Never())
		all[0].Handle("GET /livez/ping", fakeapi.Never())
		c.ProbeNow(frozen)
		c.awaitCall("move watches " + frozen)
	})
}

func TestARestartShowsInTheReadyServers(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		c := run(t, all)
		c.awaitState(all[0].Addr, "READY")
		before := c.ReadyServers()[0].Restarts
		all[0].Down()
		c.ProbeNow("")
		c.await("no READY server", func() bool { return len(c.ReadyServers()) == 0 })
		all[0].Up()
		c.await("a restart", func() bool {
			return slices.ContainsFunc(c.ReadyServers(), func(s upstream.Ready) bool { return s.Restarts != before })
		})
	})
}

func TestAnUnresponsiveServerIsLoggedOnce(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, id := unstarted(t)
		for range 10 {
			c.openWork.OnUnresponsive(id)
		}
		if n := c.logs.FilterMessageSnippet("has stopped responding").Len(); n != 1 {
			t.Errorf("%d lines", n)
		}
	})
}
