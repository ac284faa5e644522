//go:build unix

package gossip

import (
	"fmt"
	"syscall"
	"testing"
	"time"
)

// Twenty nodes with the times of a network find each other within three seconds, agree,
// and then cost next to nothing.
func TestTwentyNodesConvergeAndIdle(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const count = 20
		onLAN := func(_ *Config, o *Options) { o.Profile = LAN() }
		began := time.Now()
		nodes := []*node{start(t, onLAN)}
		for range count - 1 {
			nodes = append(nodes, start(t, onLAN, peersOf(nodes[0])))
		}
		upstreams := []string{upstreamA, upstreamB, UpstreamID("https://10.0.0.13:6443", nil)}
		for i, n := range nodes {
			n.Describe(NodeInfo{Version: "v0.1.0", ConfigHash: fmt.Sprintf("%016d", i), AdminAddress: "10.1.0.1:9801", Started: began})
			for _, u := range upstreams {
				n.see(u, StateReady)
			}
		}
		converged := func() bool {
			if !whole(nodes) {
				return false
			}
			for _, n := range nodes {
				if n.facts() < count*(1+len(upstreams)) {
					return false
				}
			}
			return true
		}
		within(t, 30*time.Second, "all nodes to know all of all", converged)
		took := time.Since(began)
		for _, n := range nodes {
			for _, u := range upstreams {
				if got := len(n.observed(u)); got != count {
					t.Errorf("%s knows %d observations of %s", n.name, got, u)
				}
			}
		}
		t.Logf("%d nodes know each other and %d facts after %v", count, nodes[0].facts(), took)
		// memberlist picks peers at random, so the time varies. The limit tells gossip from the full sync at 30 s.
		if took > 8*time.Second {
			t.Errorf("it took %v, more than 8 s", took)
		}

		// One changes its mind.
		began = time.Now()
		nodes[7].see(upstreamA, StateDown)
		within(t, 20*time.Second, "the news everywhere", func() bool {
			for _, n := range nodes {
				if n.states(upstreamA)[nodes[7].name] != StateDown {
					return false
				}
			}
			return true
		})
		t.Logf("an observation is everywhere after %v", time.Since(began))

		// News of the start is still repeated for a while.
		within(t, 30*time.Second, "empty queues", func() bool {
			for _, n := range nodes {
				if n.outbox.len() > 0 {
					return false
				}
			}
			return true
		})
		const window = 5 * time.Second
		sent, cpu := 0.0, processorTime(t)
		for _, n := range nodes {
			sent -= n.metric("network_bytes_total", "sent")
		}
		pass(window)
		cpu = processorTime(t) - cpu
		for _, n := range nodes {
			sent += n.metric("network_bytes_total", "sent")
		}
		rate := sent / count / window.Seconds()
		t.Logf("idle, a node sends %.0f B/s and takes %.2f %% of a processor", rate, 100*cpu.Seconds()/count/window.Seconds())
		if rate > 1024 {
			t.Errorf("idle, a node sends %.0f B/s, more than 1 KiB/s", rate)
		}
		// With the race detector it is some 0.1 %, without a third of that.
		if share := cpu.Seconds() / count / window.Seconds(); share > 0.01 {
			t.Errorf("idle, a node takes %.2f %% of a processor, more than 1 %%", 100*share)
		}
		for _, n := range nodes {
			for _, name := range []string{"messages_pruned_total", "oversize_dropped_total"} {
				if lost := n.metric(name, ""); lost > 0 {
					t.Errorf("%s has %s %v", n.name, name, lost)
				}
			}
			for _, reason := range ignoredReasons {
				if ignored := n.metric("ignored_total", reason); ignored > 0 {
					t.Errorf("%s has ignored %v times: %s", n.name, ignored, reason)
				}
			}
		}
	})
}

// processorTime is what the test process has used so far.
func processorTime(t *testing.T) time.Duration {
	t.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
