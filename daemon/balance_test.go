package daemon_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// cachedPods is a read that is never hedged.
const cachedPods = testdaemon.Pods + "?resourceVersion=0"

func TestTheOperatorSeesEachServersClientsAndRequests(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 3)
	for range 5 {
		for _, token := range []string{testdaemon.AliceToken, testdaemon.BobToken} {
			if err := r.Get(cachedPods, token); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i, server := range r.Servers {
		s, got := r.State(i), len(server.Requests("GET "+testdaemon.Pods))
		if got != 0 && got != 5 || s.Requests != uint64(got) || s.Clients != got/5 {
			t.Errorf("server %d got %d requests, and the status has %d from %d clients", i, got, s.Requests, s.Clients)
		}
		r.AwaitMetric(fmt.Sprintf(`kuberelay_upstream_clients{cluster="test",upstream=%q}`, s.ID), fmt.Sprint(s.Clients))
	}
	if lines := r.Logs.FilterMessageSnippet("--policy").All(); len(lines) > 0 {
		t.Errorf("serve names a flag of proxy: %v", lines)
	}
}

func TestAProxyPrefersTheKubeconfigsServerUnlessItIsNamedAgain(t *testing.T) {
	t.Parallel()
	servers := testdaemon.Servers(t, 3)
	// Each credential is a client, so these show where as many proxies would go.
	used := func(edit ...func(*config.Configuration)) (clients [3]int) {
		r := testdaemon.Start(t, servers, edit...)
		for i := range 6 {
			r.Do(http.MethodGet, cachedPods, "", "Authorization", fmt.Sprint("Bearer ", i))
		}
		for i := range clients {
			clients[i] = r.State(i).Clients
		}
		return clients
	}
	if got := used(); got != [3]int{6, 0, 0} {
		t.Errorf("the servers have %v clients", got)
	}
	if got := used(func(c *config.Configuration) {
		c.Clusters[0].Servers = append(c.Clusters[0].Servers, servers[0].URL)
	}); got != [3]int{2, 2, 2} {
		t.Errorf("with all servers named, they have %v clients", got)
	}
}

func TestAProxySaysOnceWhyItUsesOneServer(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		servers int
		policy  balancer.Policy
		want    int
	}{{3, balancer.PolicySticky, 1}, {1, balancer.PolicySticky, 0}, {3, balancer.PolicyRoundRobin, 0}} {
		r := testdaemon.Start(t, testdaemon.Servers(t, test.servers), func(c *config.Configuration) {
			c.Clusters[0].Balancer.Policy = test.policy
		})
		r.Await("the line about failover", func() bool { return r.Logs.FilterMessageSnippet("failover").Len() > 0 })
		testdaemon.Stop(t, r.Daemon)
		if got := r.Logs.FilterMessageSnippet("--policy=least-request spreads").Len(); got != test.want {
			t.Errorf("%+v: %d lines", test, got)
		}
	}
}
