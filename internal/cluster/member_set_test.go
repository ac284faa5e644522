package cluster

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/cluster/testread"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestAFailedTestOutlivesTheConnectionsAsTheBreakerDoes(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		c := buildWithServers(t, all)
		id := all[0].Addr
		before := c.member(id)
		c.tests.Read(t.Context(), c.testServer(before), testread.StorageTest, time.Minute)
		if c.tests.Testable(c.testServer(before), testread.StorageTest) {
			t.Fatal("the lack of a credential has not paused the tests")
		}

		before.generation-- // as after a new client certificate
		c.change(func(*config.Cluster) {})
		m := c.member(id)
		if m.upstream == before.upstream {
			t.Fatal("the connections were not replaced")
		}
		if c.testServer(m).State != c.testServer(before).State {
			t.Error("a failed test would no longer hold the breaker open")
		}
		if !c.tests.Testable(c.testServer(m), testread.StorageTest) {
			t.Error("the refusal of the previous certificate still pauses the tests")
		}
	})
}

func TestAnAddressThatLeavesANameStaysInUseIfItHasAnotherSource(t *testing.T) {
	const id = "127.0.0.1:2"
	for name, test := range map[string]struct {
		servers, hosts []string
		leaving        bool
	}{
		"it has none":                 {leaving: true},
		"it is configured":            {servers: []string{"https://" + id}},
		"a configured name has it":    {servers: []string{"https://localhost:2"}},
		"it is in the list of hosts":  {hosts: []string{"https://" + id}},
		"its name is configured, too": {servers: []string{"https://localhost:1"}, leaving: true},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			c := withAddresses(t, map[string][]discovery.Address{
				"localhost:1": {{ID: "127.0.0.1:1"}, {ID: id, UnlistedAt: time.Now(), Leaving: true}},
				"localhost:2": {{ID: id}},
			}, func(o *Options) {
				o.Config.Servers = test.servers
				o.Config.Connection.Hosts = func() ([]string, error) { return test.hosts, nil }
			})
			if got := c.member(id).leaving; got != test.leaving || len(c.IDs()) != 2 {
				t.Errorf("leaving: %t, want %t; the upstreams are %v", got, test.leaving, c.IDs())
			}
		})
	}
}
