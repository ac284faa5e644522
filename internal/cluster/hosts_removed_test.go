package cluster

import (
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// withAddresses returns an unstarted cluster at localhost:1, whose names have been resolved.
func withAddresses(t *testing.T, addresses map[string][]discovery.Address, edit func(*Options)) *cluster {
	t.Helper()
	ca := fakeapi.NewCA(t)
	c := build(t, func() (*rest.Config, error) {
		return &rest.Config{Host: "https://localhost:1", CAData: ca.PEM}, nil
	}, discovering, edit)
	if err := c.names.Adopt(addresses); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestTheRemovalOfAHostEndsTheRequestsAtEachOfItsAddresses(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		c := withAddresses(t, map[string][]discovery.Address{"localhost:1": {{ID: "127.0.0.1:1"}, {ID: "127.0.0.2:1"}}},
			func(o *Options) { o.Config.Servers = []string{"https://127.0.0.1:2"} })
		c.hosts.hostList.SetReport("127.0.0.1:2", &hosts.Report{Removed: []string{"https://localhost:1"}})
		c.tasks.start(t.Context())
		c.tasks.run(c.hosts.run)
		c.hosts.wake.Send()
		for _, id := range []string{"127.0.0.1:1", "127.0.0.2:1", "localhost:1"} {
			c.awaitCall("removed " + id)
		}
		if n := c.logs.FilterMessageSnippet("an operator has removed the host").Len(); n != 1 {
			t.Errorf("the removal was logged %d times", n)
		}
	})
}

func TestAHostThatIsRemovedByItsAddressLeavesTheServersName(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		c := withAddresses(t, map[string][]discovery.Address{"localhost:1": {{ID: "127.0.0.1:1"}, {ID: "127.0.0.2:1"}}}, func(*Options) {})
		c.hosts.hostList.SetReport("127.0.0.1:1", &hosts.Report{Removed: []string{"https://127.0.0.2:1"}})
		c.tasks.start(t.Context())
		previous := c.members.all()
		c.hosts.updateList()
		if err := c.members.refresh(); err != nil {
			t.Fatal(err)
		}
		if ids := c.IDs(); len(ids) != 1 || ids[0] != "127.0.0.1:1" {
			t.Fatalf("the upstreams are %v", ids)
		}
		c.hosts.retireRemoved(previous)
		c.awaitCall("removed 127.0.0.2:1")
		logged := c.logs.FilterMessageSnippet("an operator has removed the host").All()
		if len(logged) != 1 || logged[0].ContextMap()["host"] != "127.0.0.2:1" {
			t.Errorf("the removal was logged as %v", logged)
		}
	})
}
