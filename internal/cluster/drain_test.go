package cluster

import (
	"slices"
	"sync"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestThePoolFollowsWhatIsDrained(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, id := unstarted(t)
		draining := func() bool { return c.pool.Status()[0].Draining }
		for _, drained := range [][]string{{id, "192.0.2.9:6443"}, nil} {
			want := slices.Contains(drained, id)
			c.pool.Drain(id, !want) // whatever it was before
			c.SetDrained(drained)
			if draining() != want {
				t.Errorf("drained %v: the pool says %v", drained, draining())
			}
			c.pool.Drain(id, !want)
			if err := c.members.refresh(); err != nil {
				t.Fatal(err)
			}
			if draining() != want {
				t.Errorf("drained %v: after a refresh the pool says %v", drained, draining())
			}
		}
	})
}

func TestStreamsEndOnceWhereAServerIsDrained(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		c := run(t, all, func(o *Options) { o.Drained = []string{all[0].Addr} })
		c.SetDrained([]string{all[0].Addr, all[1].Addr})
		c.awaitCall("drain " + all[1].Addr)
		c.Close()
		if slices.Contains(c.called, "drain "+all[0].Addr) {
			t.Error("the streams at a server that was drained before were ended again")
		}
	})
}

// A peer's drain may arrive while the host starts. This test relies on the race detector.
func TestADrainMayComeDuringTheStart(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		api := servers(t, 1)[0]
		c := build(t, func() (*rest.Config, error) {
			return &rest.Config{Host: api.URL, CAData: api.CAPEM}, nil
		})
		var drain sync.WaitGroup
		drain.Go(func() { c.SetDrained([]string{api.Addr}) })
		c.await("the drain has begun", func() bool { return c.pool.Status()[0].Draining })
		c.Start(t.Context())
		drain.Wait()
		c.awaitState(api.Addr, "READY")
		if !c.pool.Status()[0].Draining {
			t.Error("the server is not drained")
		}
	})
}
