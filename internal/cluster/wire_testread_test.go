package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/testread"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestATestNeedsAnEqualServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 4)
		all = append(all, fakeapi.New(t, fakeapi.Options{CA: all[0].CA, Version: "v1.20.0"}))
		c := run(t, all)
		for _, s := range all {
			c.awaitState(s.Addr, health.Ready.String())
		}
		c.pool.Drain(all[2].Addr, true)
		all[3].FailReadyz("shutdown")
		c.ProbeNow(all[3].Addr)
		c.awaitState(all[3].Addr, health.Degraded.String())
		view := testedCluster{c.Cluster}
		first := view.Server(all[0].Addr)
		equal := slices.DeleteFunc(view.References(first.ID), func(s *testread.Server) bool { return !first.SameVersion(s.Member) })
		if len(equal) != 1 || equal[0].ID != all[1].Addr {
			t.Errorf("%d servers would be asked, want only the one that is READY, not drained, and of the same version", len(equal))
		}
	})
}

func TestAPeersReportOpensABreakerUntilTheRepair(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		c, id := run(t, all, func(o *Options) { o.Config.Balancer.Breaker.OpenFor = time.Millisecond }), all[0].Addr
		c.awaitState(id, "READY")
		c.awaitState(all[1].Addr, "READY")
		all[0].Handle(clusteruid.Path, fakeapi.Text(500, "no"))
		c.await("an opening", func() bool {
			c.ConsiderPeers(id, gossip.Observation{Node: "bastion-2", State: gossip.StateReady, Breaker: "open"}, "")
			return strings.Contains(c.readStatus().Upstreams[0].BreakerCause, "HTTP 500")
		})
		all[0].Handle(clusteruid.Path)
		c.await("a closing", func() bool { c.ProbeNow(id); return c.logs.FilterMessage("circuit breaker is closed").Len() > 0 })
	})
}

// withToken gives the kubeconfig a credential, without which there is no storage test.
func withToken(o *Options) {
	load := o.Config.Connection.Load
	o.Config.Connection.Load = func() (*rest.Config, error) {
		c, err := load()
		c.BearerToken = "token"
		return c, err
	}
}

// runWithStream starts a cluster of two READY servers. After the fault, the first one gets a stream.
func runWithStream(t *testing.T, fault func(*fakeapi.Server)) (*cluster, []*fakeapi.Server) {
	all := servers(t, 2)
	c := run(t, all, withToken, func(o *Options) {
		o.Config.Balancer.Breaker.OpenFor = time.Hour
		o.Config.Balancer.Breaker.MaxOpenFor = time.Hour
	})
	for _, s := range all {
		c.awaitState(s.Addr, "READY")
	}
	fault(all[0])
	t.Cleanup(c.pool.Force(all[0].Addr, nil, balancer.Watch).Done)
	return c, all
}

func TestStreamsLeaveAServerWithoutStorageWhichLaterTakesOver(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		c, all := runWithStream(t, func(s *fakeapi.Server) { s.Handle(clusteruid.Path, fakeapi.Text(500, "no")) })
		id := all[0].Addr
		c.awaitCall("move watches " + id)
		all[1].FailReadyz("shutdown")
		all[0].Handle(clusteruid.Path)
		c.await("a closing", func() bool { return c.breaker(c.member(id)) == balancer.BreakerClosed })
	})
}

func TestAReadFromStorageNeedsACredential(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		for name, tc := range map[string]struct {
			edit  func(*Options)
			reads int
		}{"a token": {withToken, 1}, "none": {func(*Options) {}, 0}} {
			all := servers(t, 1)
			c := buildWithServers(t, all, tc.edit)
			c.tests.Read(t.Context(), c.testServer(c.member(all[0].Addr)), testread.StorageTest, time.Minute)
			if got := len(all[0].Requests(clusteruid.Path)); got != tc.reads {
				t.Errorf("%s: %d reads, want %d", name, got, tc.reads)
			}
		}
	})
}
