package cluster

import (
	"net/http"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// test/sim has the times of these rules, and the cases in which nothing may end.

// withToken gives the kubeconfig a credential, without which there is no storage test.
func withToken(o *Options) {
	load := o.Config.Connection.Load
	o.Config.Connection.Load = func() (*rest.Config, error) {
		c, err := load()
		c.BearerToken = "token"
		return c, err
	}
}

func TestResponsesThatFailAReadFromStorage(t *testing.T) {
	t.Parallel()
	type result struct{ fails, served, pauses bool }
	for name, c := range map[string]struct {
		response http.Handler // nil if the port is closed
		edit     func(*Options)
		want     result
	}{
		"a success":         {fakeapi.Text(200, "{}"), withToken, result{served: true}},
		"a 5xx":             {fakeapi.Text(504, "no"), withToken, result{fails: true}},
		"a lost connection": {fakeapi.RSTMidBody(100, 10), withToken, result{fails: true}},
		"a 429":             {fakeapi.APF(), withToken, result{}},
		"a 403":             {fakeapi.Text(403, "no"), withToken, result{pauses: true}},
		"no new connection": {nil, withToken, result{}},
		"no credential":     {fakeapi.Text(500, "no"), func(*Options) {}, result{pauses: true}},
	} {
		t.Run(name, func(t *testing.T) {
			all := servers(t, 1)
			if c.response == nil {
				all[0].Down()
			} else {
				all[0].Handle(clusteruid.Path, c.response)
			}
			cluster := buildWithServers(t, all, c.edit)
			defer cluster.prober.Forget(all[0].Addr)
			m := cluster.member(all[0].Addr)
			r := cluster.tests.read(t.Context(), m, storageTest, storageReadTimeout)
			if got := (result{r.failure != "", r.served(), !cluster.tests.testable(m, storageTest)}); got != c.want {
				t.Errorf("got %+v from %+v, want %+v", got, r, c.want)
			}
		})
	}
}

func TestAReadThatWasNotSentIsNoRepair(t *testing.T) {
	for failedAgo, held := range map[time.Duration]bool{0: true, untestedHold: false} {
		c, id := unstarted(t)
		m := c.member(id)
		m.tests[storageTest] = testState{failed: true, failedAt: time.Now().Add(-failedAgo)}
		test{serverTests: &c.tests, kind: storageTest, server: m}.noFailure(testRead{untested: true})
		if c.tests.hasFailed(m) != held {
			t.Errorf("%v after a failed read, the test holds the breaker: %t", failedAgo, !held)
		}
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
	c, all := runWithStream(t, func(s *fakeapi.Server) { s.Handle(clusteruid.Path, fakeapi.Text(500, "no")) })
	id := all[0].Addr
	c.awaitCall("move watches " + id)
	all[1].FailReadyz("shutdown")
	all[0].Handle(clusteruid.Path)
	c.await("a closing", func() bool { return c.breaker(c.member(id)) == balancer.BreakerClosed })
}

func TestStreamsLeaveAServerWithoutKMS(t *testing.T) {
	t.Parallel()
	c, all := runWithStream(t, func(s *fakeapi.Server) { s.FailReadyz("kms-providers") })
	id := all[0].Addr
	c.awaitState(id, "DEGRADED")
	c.member(id).kmsFailingSince.Store(time.Now().Add(-kmsCheckTTL))
	c.awaitCall("move watches " + id)
	c.awaitCall("end stale " + id)
}

func TestAThrottledOrUnsentCacheReadExcusesALateStorageRead(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*fakeapi.Server){
		"a 429":             func(s *fakeapi.Server) { s.Handle(clusteruid.Path, fakeapi.APF()) },
		"no new connection": (*fakeapi.Server).Down,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := servers(t, 1)
			fault(all[0])
			c := buildWithServers(t, all, withToken)
			defer c.prober.Forget(all[0].Addr)
			ctx := c.tasks.start(t.Context())
			queue := queueCheck{tests: &c.tests, server: c.member(all[0].Addr), deadline: time.Now().Add(time.Minute)}
			stop := queue.accompany(ctx)
			defer stop()
			if !queue.mayQueue(ctx) {
				t.Error("the storage read would count against the server")
			}
		})
	}
}
