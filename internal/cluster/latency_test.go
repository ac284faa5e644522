package cluster

import (
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestOnlyAProxyInFrontOfHostsComparesLatencies(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		const probe = 5 * time.Millisecond
		report := &hosts.Report{Latency: hosts.Latency(20 * time.Millisecond)}
		passed := health.Result{Kind: health.Pass, Latency: probe, Host: report}
		for name, c := range map[string]struct {
			personal bool
			result   health.Result
			want     time.Duration
		}{
			"a host":                  {true, passed, 25 * time.Millisecond},
			"a drained host":          {true, health.Result{Kind: health.NotReady, Latency: probe, Host: report}, 25 * time.Millisecond},
			"a report without a time": {true, health.Result{Kind: health.Pass, Latency: probe, Host: &hosts.Report{}}, 0},
			"another cluster's host":  {true, health.Result{Kind: health.WrongCluster, Latency: probe, Host: report}, 0},
			"a timeout":               {true, health.Result{Kind: health.Timeout}, 0},
			"an API server":           {true, health.Result{Kind: health.Pass, Latency: probe}, 0},
			"kuberelay serve":         {false, passed, 0},
		} {
			load := func() (*rest.Config, error) { return &rest.Config{Host: "https://127.0.0.1:1"}, nil }
			cluster := build(t, load, func(o *Options) { o.Personal = c.personal })
			cluster.observeLatency(cluster.member("127.0.0.1:1"), passed)
			cluster.observeLatency(cluster.member("127.0.0.1:1"), c.result)
			if got := cluster.pool.Status()[0].Latency; got != c.want {
				t.Errorf("%s: latency %v, want %v", name, got, c.want)
			}
		}
	})
}

func TestAHostReportsTheMeanLatencyOfTheServersThatGetItsClients(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 4)
		all[3].FailReadyz("shutdown")
		c := run(t, all)
		for _, s := range all[:3] {
			c.awaitState(s.Addr, "READY")
		}
		c.awaitState(all[3].Addr, "DEGRADED")
		c.tasks.stop() // so that no further probe is measured
		c.SetDrained([]string{all[2].Addr})
		for i, samples := range [][]int{{1, 30, 30, 900}, {20, 10, 20}, {1, 1, 1}, {1, 1, 1}} {
			for _, ms := range samples {
				c.observeLatency(c.member(all[i].Addr), health.Result{Kind: health.Pass, Latency: time.Duration(ms) * time.Millisecond})
			}
		}
		if got := time.Duration(c.Report(noPeer).Latency); got != 20*time.Millisecond {
			t.Errorf("latency %v, want 20ms", got)
		}
		c.SetDrained(c.IDs())
		if got := c.Report(noPeer).Latency; got != 0 {
			t.Errorf("without a server for its clients: latency %v, want none", got)
		}
	})
}
