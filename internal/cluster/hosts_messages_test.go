package cluster

import (
	"testing"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestTheLogDoesNotCallAHostAnAPIServer(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		host := servers(t, 1)
		serveReport(host[0], hosts.Report{Cluster: "prod", UID: "u"}, host...)
		c := run(t, host)
		c.await("a line about the host", func() bool { return c.logs.FilterMessageSnippet(" is READY").Len() > 0 })
		c.onTrouble("the only API server fails readyz")
		for _, want := range []string{"kuberelay host is READY", "all kuberelay hosts report the same failure; still sending traffic"} {
			if c.logs.FilterMessage(want).Len() == 0 {
				t.Errorf("the log lacks %q: %v", want, c.logs.All())
			}
		}
	})
}
