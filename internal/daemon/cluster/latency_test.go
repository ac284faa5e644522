package cluster

import (
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

func TestOnlyAProxyInFrontOfHostsComparesLatencies(t *testing.T) {
	const probe = 5 * time.Millisecond
	report := &hosts.Report{Latency: hosts.Latency(20 * time.Millisecond)}
	passed := health.Result{Kind: health.Pass, Latency: probe, Host: report}
	for name, c := range map[string]struct {
		personal bool
		result   health.Result
		want     time.Duration
	}{
		"a host":                 {true, passed, 25 * time.Millisecond},
		"a drained host":         {true, health.Result{Kind: health.NotReady, Latency: probe, Host: report}, 25 * time.Millisecond},
		"an earlier release":     {true, health.Result{Kind: health.Pass, Latency: probe, Host: &hosts.Report{}}, 0},
		"another cluster's host": {true, health.Result{Kind: health.WrongCluster, Latency: probe, Host: report}, 0},
		"a timeout":              {true, health.Result{Kind: health.Timeout}, 0},
		"an API server":          {true, health.Result{Kind: health.Pass, Latency: probe}, 0},
		"kuberelay serve":        {false, passed, 0},
	} {
		load := func() (*rest.Config, error) { return &rest.Config{Host: "https://127.0.0.1:1"}, nil }
		cluster := build(t, load, func(o *Options) { o.Personal = c.personal })
		cluster.observeLatency("127.0.0.1:1", passed)
		cluster.observeLatency("127.0.0.1:1", c.result)
		if got := cluster.pool.Status()[0].Latency; got != c.want {
			t.Errorf("%s: latency %v, want %v", name, got, c.want)
		}
	}
}

func TestAHostReportsItsFastestReadyServer(t *testing.T) {
	c := buildWithServers(t, servers(t, 4))
	var statuses []health.Status
	for i, s := range []struct {
		state health.State
		probe health.Result
	}{
		{health.Ready, health.Result{Kind: health.Pass, Latency: 30 * time.Millisecond}},
		{health.Ready, health.Result{Kind: health.Pass, Latency: 20 * time.Millisecond}},
		{health.Ready, health.Result{Kind: health.Timeout}},
		{health.Degraded, health.Result{Kind: health.NotReady, Latency: time.Millisecond}},
	} {
		id := c.IDs()[i]
		c.member(id).lastProbe.store(s.probe)
		statuses = append(statuses, health.Status{ID: id, State: s.state})
	}
	if got := time.Duration(c.lowestLatency(statuses)); got != 20*time.Millisecond {
		t.Errorf("latency %v, want 20ms", got)
	}
	if got := c.lowestLatency(statuses[2:]); got != 0 {
		t.Errorf("without a READY server that responds: latency %v, want none", got)
	}
}
