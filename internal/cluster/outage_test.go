package cluster

import (
	"net/http"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestAHostThatDoesNotKnowTheUserEndsNoOutage(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		const reason = "no client is configured for bob"
		all := servers(t, 2)
		serveReport(all[0], hosts.Report{Cluster: "prod", UID: "u"}, all...)
		refusal := fakeapi.JSON(http.StatusUnauthorized, metav1.Status{
			Message: reason, Details: &metav1.StatusDetails{Causes: []metav1.StatusCause{{Type: "unknown_client", Message: reason}}},
		})
		for _, path := range []string{"/readyz", "/livez", "/api/v1/namespaces/kube-system"} {
			all[1].Handle(path, refusal)
		}
		c := run(t, all[:1], discovering, frequentProbes, withToken, func(o *Options) { o.Personal = true })
		c.await("the host's reason", func() bool {
			return c.member(all[1].Addr) != nil && strings.HasSuffix(c.upstream(all[1].Addr).Reason, errHostRefuses.Error()+": "+reason)
		})
		all[0].Down()
		c.awaitState(all[0].Addr, "DOWN")
		down := time.Now()
		for range 10 {
			c.awaitProbes(all[1].Addr)
			atFirst := c.explainOutage(down).Retry
			if later := c.explainOutage(down.Add(restartWindow)).Retry; !atFirst || later {
				t.Fatalf("clients are told to retry at first: %t, and later: %t", atFirst, later)
			}
		}
	})
}

func TestTheLogLeavesOpenWhetherOtherServersAcceptACredential(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		c := run(t, all, frequentProbes, withToken)
		c.awaitState(all[0].Addr, "READY")
		c.awaitState(all[1].Addr, "READY")
		all[1].Handle("/readyz", fakeapi.Unauthorized())
		const line = "API server is MISCONFIGURED"
		c.await(line, func() bool { return c.logs.FilterMessage(line).Len() > 0 })
		if got := c.logs.FilterMessage(line).All()[0].ContextMap()["remedy"]; got != cause.UntilOthersAreProbed {
			t.Errorf("the remedy is %q", got)
		}
		all[0].Handle("/readyz", fakeapi.Unauthorized())
		c.await("a second line", func() bool { return c.logs.FilterMessage(line).Len() > 1 })
		if got := c.logs.FilterMessage(line).All()[1].ContextMap()["remedy"]; got != c.remedy(cause.Unauthorized) {
			t.Errorf("once all servers refuse the credential, the remedy is %q", got)
		}
	})
}

func TestASharedNameIsNoFurtherHost(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 3) // the first is the shared name
		for _, s := range all {
			serveReport(s, hosts.Report{Cluster: "prod", UID: "u"}, all[1:]...)
		}
		c := run(t, all[:1], discovering, frequentProbes)
		c.await("failover", func() bool {
			return c.readStatus().Failover == "failover between 2 kuberelay hosts" && c.upstream(all[0].Addr).Alias
		})
		c.awaitState(all[2].Addr, "READY")
		all[2].Down()
		c.await("its loss", func() bool { return strings.HasPrefix(c.readStatus().Failover, "no failover: 1 of 2 kuberelay hosts") })
	})
}
