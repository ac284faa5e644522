package cluster

import (
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestAListFromBeforeDiscoveryWasDisabledPreventsNoComparison(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, n := runWithDNS(t)
		n.list("192.0.2.1", "192.0.2.2")
		c.awaitResolved(0, "192.0.2.1 192.0.2.2")
		for _, cached := range [][]string{nil, {"192.0.2.1:443"}} {
			if err := c.discovery.Adopt(c.kubeconfig.Endpoint(), discovery.ServerList{Addresses: cached}); err != nil {
				t.Fatal(err)
			}
			if c.SameServer("192.0.2.1:443", "192.0.2.2:443") {
				t.Errorf("with the cached list %v, two addresses count as one server", cached)
			}
		}
	})
}

func TestDiscoveryThatFindsNothingIsNoLongerReportedAsDisabled(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		for _, before := range []endpoints.Discovery{endpoints.Pending, endpoints.Disabled, endpoints.Insecure} {
			c, _ := unstarted(t)
			c.discovery.SetResult(before)
			if err := c.discovery.Apply(t.Context(), c.kubeconfig.Endpoint(), http.StatusNotFound, nil); err == nil {
				t.Fatal("the lookup has succeeded")
			}
			if got := c.discovery.Result(); got != endpoints.Failed {
				t.Errorf("after the result %d, the result is %d, want Failed", before, got)
			}
		}
	})
}
