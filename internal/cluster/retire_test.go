package cluster

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// removed returns the locations for which Hooks.Removed was called.
func (c *cluster) removed() (locations []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, call := range c.called {
		if at, ok := strings.CutPrefix(call, "removed "); ok {
			locations = append(locations, at)
		}
	}
	return locations
}

func TestAKubeconfigOfAnotherClusterEndsTheWorkAtTheOldServers(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c := newEditable(t, false)
		other := fakeapi.New(t, fakeapi.Options{CA: c.servers[0].CA, UID: "other"})
		c.edit(func(k *rest.Config) { k.Host = other.URL })
		c.lookup()
		for _, s := range c.servers {
			c.awaitCall("removed " + s.Addr)
		}
	})
}

func TestAnotherPathOfAGatewayEndsTheWorkUnderTheOldOne(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c := newEditable(t, false)
		c.edit(func(k *rest.Config) { k.Host += "/other" })
		c.discovery.SetResult(endpoints.Listed)
		c.awaitCall("removed " + c.servers[0].Addr)
	})
}

func TestANewLoadBalancerKeepsTheOpenWorkOfTheDiscoveredServers(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c := newEditable(t, false)
		kept := c.servers[1].Addr
		balancer := fakeapi.New(t, fakeapi.Options{CA: c.servers[0].CA})
		balancer.SetEndpoints(kept, c.servers[2].Addr)
		c.edit(func(k *rest.Config) { k.Host = balancer.URL })
		if c.member(kept) != nil {
			t.Fatal("the discovered server was not dropped")
		}
		c.lookup()
		c.awaitCall("removed " + c.servers[0].Addr)
		c.Close() // waits for all calls of the hook
		if got := c.removed(); !slices.Equal(got, []string{c.servers[0].Addr}) {
			t.Errorf("the work has ended at %v, want only the old load balancer", got)
		}
	})
}

func TestAUsersStreamsSurviveAChangedKubeconfig(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c := newEditable(t, true)
		c.edit(func(k *rest.Config) { k.Host = c.servers[1].URL })
		c.awaitCall("reconnected")
		c.lookup()
		c.Close()
		if got := c.removed(); len(got) > 0 {
			t.Errorf("the work has ended at %v", got)
		}
	})
}

func TestActivitiesWithoutConnectionsEndWithTheirMembers(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c := newEditable(t, false)
		c.edit(func(k *rest.Config) { k.Host = fakeapi.New(t, fakeapi.Options{CA: c.servers[0].CA}).URL })
		c.members.mu.Lock()
		defer c.members.mu.Unlock()
		if n := len(c.members.activities); n != 1 {
			t.Errorf("%d activities are kept for one server", n)
		}
	})
}
