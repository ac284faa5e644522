package health

import (
	"context"
	"io"
	"net"
	"net/url"
	"testing"
	"testing/synctest"
	"time"
)

// probesBetween counts the requests to all targets.
func (b *harness) probesBetween(from, to time.Duration) (n int) {
	b.until(to)
	b.prober.mu.Lock()
	defer b.prober.mu.Unlock()
	for _, c := range b.prober.calls {
		if c.at >= from && c.at < to {
			n++
		}
	}
	return n
}

func TestProbesAreRateLimitedPerGroup(t *testing.T) {
	limited := responds(interpret("/readyz", 429, nil, true))
	for name, test := range map[string]struct {
		all         behaviour
		idle        bool
		unused      bool
		least, most int // in the second minute
	}{
		"eight servers in use":      {all: up, least: 240, most: 240},
		"that nobody uses":          {all: up, unused: true, least: 60, most: 90},
		"behind a rate limit":       {all: limited, least: 1, most: 2},
		"in idle mode":              {all: up, idle: true, least: 1, most: 2},
		"even if their probes fail": {all: refuses, idle: true, least: 1, most: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				all := targets("a b c d e f g h")
				b := newHarness(t, Config{}, all...)
				b.group.options.Unused = func(string) bool { return test.unused }
				for _, target := range all {
					b.prober.set(target.ID, test.all)
				}
				b.run()
				b.group.Rest(test.idle)
				if n := b.probesBetween(time.Minute, 2*time.Minute); n < test.least || n > test.most {
					t.Errorf("%d probes in a minute, want %d to %d", n, test.least, test.most)
				}
				for _, target := range all {
					b.prober.set(target.ID, up)
				}
				b.group.Rest(false)
				if n := b.probesBetween(4*time.Minute, 5*time.Minute); n < 60 {
					t.Errorf("afterwards, %d probes in a minute", n)
				}
				b.expectStates(Ready)
			})
		})
	}
}

func TestAwaitProbeReturnsOnAResultOrTransition(t *testing.T) {
	bubble(t, Config{Interval: time.Hour}, targets("a b"), func(b *harness) {
		b.until(time.Minute)
		b.prober.set("b", frozen)
		for id, want := range map[string]State{"a": Ready, "b": Suspect} {
			b.until(time.Since(b.start) + ms) // a probe that ends at the same instant would count
			since := time.Now()
			if !b.group.AwaitProbe(b.t.Context(), id, since) || b.group.State(id) != want || time.Since(since) > 1100*ms {
				t.Errorf("%s is %s after %v, want %s", id, b.group.State(id), time.Since(since), want)
			}
		}
		if b.group.AwaitProbe(b.t.Context(), "a", b.start) || b.group.AwaitProbe(b.t.Context(), "unknown", time.Now()) {
			t.Error("waited for nothing")
		}
	})
}

func TestAServerBehindASlowTunnelBecomesAndStaysReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := pipes(func(c net.Conn) {
			for request := make([]byte, 4096); ; {
				if _, err := c.Read(request); err != nil {
					return
				}
				io.WriteString(c, "HTTP/1.1 204 No Content\r\n\r\n")
			}
		})
		b := newHarness(t, Config{}, Target{ID: "a", URL: &url.URL{Scheme: "http", Host: "a"}, Initial: Suspect})
		b.group.prober = prober(t, HTTPProberOptions{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			select {
			case <-time.After(7 * time.Second):
				return server(ctx, network, address)
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}})
		b.run()
		b.until(15 * time.Second)
		b.expectStates(Ready)
		b.take()
		b.until(2 * time.Minute)
		b.expect()
		if e := b.group.HealthData("a"); e.Setup != 7*time.Second {
			t.Errorf("a connection is said to take %v", e.Setup)
		}
	})
}
