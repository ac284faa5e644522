package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/polling"
)

func TestATestNeedsAnEqualServer(t *testing.T) {
	t.Parallel()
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
	if others := c.tests.others(c.member(all[0].Addr), cacheTest); len(others) != 1 || others[0].upstream.ID != all[1].Addr {
		t.Errorf("%d servers would be asked, want only the one that is READY, not drained, and of the same version", len(others))
	}
}

// test/sim has the times and the triggers.
func TestWhichReadsOpenABreaker(t *testing.T) {
	t.Parallel()
	fails, forbids := fakeapi.Text(500, "no"), fakeapi.Text(403, "no")
	for name, want := range map[string]struct {
		first, other, last http.Handler
		reads              int
		opens              bool
	}{
		"a 403 passes":               {forbids, fails, fails, 1, false},
		"the other server fails too": {fails, fails, fails, 2, false},
		"the error has ended":        {fails, forbids, forbids, 3, false},
		"two errors":                 {fails, forbids, fails, 3, true},
		"throttling":                 {fakeapi.APF(), forbids, fakeapi.APF(), 3, true},
		"a truncated response":       {fails, forbids, fakeapi.RSTMidBody(100, 10), 3, true},
	} {
		t.Run(name, func(t *testing.T) {
			// A busy machine can make a read late, which is a failure of its own.
			polling.Schedule{Interval: time.Millisecond, Timeout: time.Minute}.Retry(t, func() error {
				all := servers(t, 2)
				all[0].Handle(clusteruid.Path, want.first, want.last)
				all[1].Handle(clusteruid.Path, want.other)
				c := buildWithServers(t, all)
				m := c.member(all[0].Addr)
				test{&c.tests, cacheTest, m, c.member(all[1].Addr), "bastion-2"}.run(c.tasks.start(t.Context()))
				reads, cause := len(all[0].Requests(clusteruid.Path))+len(all[1].Requests(clusteruid.Path)), c.pool.BreakerCause(all[0].Addr)
				if reads != want.reads || strings.HasSuffix(cause, "peer bastion-2") != want.opens {
					return fmt.Errorf("%d reads, and the cause %q", reads, cause)
				}
				return nil
			})
		})
	}
}

func TestAPeersReportOpensABreakerUntilTheRepair(t *testing.T) {
	t.Parallel()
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
}

func TestACacheReadReportsItsFailureWithoutTheURL(t *testing.T) {
	t.Parallel()
	all := servers(t, 2)
	all[0].Handle(clusteruid.Path, fakeapi.Text(500, "no"))
	all[1].Down()
	c := buildWithServers(t, all)
	for i, want := range []struct{ separator, failure string }{
		{" ", "returns HTTP 500 to /api/v1/namespaces/kube-system"},
		{": ", "connection refused"},
	} {
		m := c.member(all[i].Addr)
		released := "cluster identity unknown: " + all[i].URL + want.separator + want.failure
		if _, got, _ := c.readUID(t.Context(), m); got.Error() != released {
			t.Errorf("the error is %q, want %q", got.Error(), released)
		}
		if got := c.tests.readCache(t.Context(), m); got.failure != want.failure {
			t.Errorf("the failure is %q, want %q", got.failure, want.failure)
		}
	}
}
