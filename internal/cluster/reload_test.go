package cluster

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// change reloads a running cluster with an edited configuration.
func (c *cluster) change(edit func(*config.Cluster)) {
	c.t.Helper()
	next := c.Config()
	edit(&next)
	prepared, err := c.Prepare(next)
	if err != nil {
		c.t.Fatal(err)
	}
	prepared.Apply()
}

func TestAServerThatIsConfiguredAgainKeepsItsRequests(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 3)
		var c *cluster
		c = run(t, all, func(o *Options) {
			o.Hooks.Removed = func(ctx context.Context, id, _ string) {
				c.note("removed " + id)
				<-ctx.Done()
				c.note("back " + id)
			}
		})
		urls := c.Config().Servers
		first, second := all[1].Addr, all[2].Addr
		kept := c.member(first).upstream
		c.change(func(next *config.Cluster) { next.Servers = urls[:1] })
		c.awaitCall("removed " + second)
		if got := c.IDs(); !slices.Equal(got, []string{all[0].Addr, first}) || c.member(first).upstream != kept {
			t.Errorf("upstreams %v; the one that stays has new connections: %t", got, c.member(first).upstream != kept)
		}
		c.change(func(next *config.Cluster) { next.Servers = urls[1:] })
		c.awaitCall("back " + second)
		c.awaitCall("removed " + first)
		c.awaitState(second, "READY")
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.members.removed) != 1 || c.members.removed[location{id: first}] == nil {
			t.Errorf("%d servers are removed, want one", len(c.members.removed))
		}
	})
}

func TestAServerIsVerifiedByItsOwnNameOnceItIsConfigured(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		all[0].SetEndpoints(all[0].Addr, all[1].Addr)
		c := run(t, all[:1], discovers)
		id := all[1].Addr
		c.awaitState(id, "READY")
		c.mu.Lock()
		c.members.all()[id].tls.ServerName = "kubernetes.example.org" // the kubeconfig's
		c.mu.Unlock()
		c.change(func(next *config.Cluster) { next.Servers = []string{all[1].URL} })
		if name := c.member(id).tls.ServerName; name != "127.0.0.1" {
			t.Errorf("its certificate has to be for %s", name)
		}
	})
}

func TestWhichChangesNeedANewCluster(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, _ := unstarted(t)
		for name, change := range map[string]struct {
			edit func(*config.Cluster)
			want bool
		}{
			"the same": {func(*config.Cluster) {}, true},
			"everything that can change": {func(next *config.Cluster) {
				next.Servers, next.Discovery.Interval = []string{"https://192.0.2.2"}, time.Minute
				next.Balancer.Policy, next.HealthCheck.Path = balancer.PolicyRandom, "/livez"
			}, true},
			"another kubeconfig": {func(next *config.Cluster) { next.Kubeconfig.Path = "/another" }, false},
			"another context":    {func(next *config.Cluster) { next.Kubeconfig.Context = "another" }, false},
		} {
			next := c.Config()
			change.edit(&next)
			if got := Fits(c.Config(), next); got != change.want {
				t.Errorf("%s: %t", name, got)
			}
		}
	})
}

// Applying a change that Prepare has rejected simulates a kubeconfig that changes between the two calls.
func TestServersThatCannotBeUsedChangeNothing(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, id := unstarted(t)
		next := c.Config()
		next.Servers = []string{"://"}
		if _, err := c.Prepare(next); err == nil {
			t.Error("no error")
		}
		(&Change{c.Cluster, next}).Apply()
		if n := c.logs.FilterMessageSnippet("keeping the previous one").Len(); n != 1 || !slices.Equal(c.IDs(), []string{id}) {
			t.Errorf("%d lines, upstreams %v", n, c.IDs())
		}
	})
}
