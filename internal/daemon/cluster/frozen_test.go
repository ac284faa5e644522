package cluster

import (
	"context"
	"net/url"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/proxy"
)

// delayedProber passes each probe after a delay, unless the probe times out first.
type delayedProber func(id string) time.Duration

func (p delayedProber) Probe(ctx context.Context, t health.Target, _ string, _ bool) health.Result {
	select {
	case <-time.After(p(t.ID)):
		return health.Result{Kind: health.Pass, Code: 200}
	case <-ctx.Done():
		return health.Result{Kind: health.Timeout}
	}
}

func (delayedProber) Forget(string) {}

// firstMove runs the default health checks on the servers a, b and c, which answer promptly until
// the onset and with the given delays for a minute after it. It returns the first server whose
// watches are moved, and how long after the onset.
func firstMove(onset time.Duration, delays map[string]time.Duration) (id string, after time.Duration) {
	var (
		began = time.Now()
		first sync.Once
		group *health.Group
	)
	history := &probeHistory{
		Prober: delayedProber(func(id string) time.Duration {
			if time.Since(began) < onset {
				return 10 * time.Millisecond
			}
			return max(delays[id], 10*time.Millisecond)
		}),
		servers: map[string]*probedServer{},
		timeout: func() time.Duration { return health.DefaultConfig().Timeout },
		overdue: func(id string) { probeOthers(group, id) },
		frozen:  func(frozen, _ string) { first.Do(func() { id, after = frozen, time.Since(began)-onset }) },
	}
	slowest := func() float64 { return 0.999 }
	group = health.NewGroup(health.Config{}, history, health.Options{Random: slowest})
	var targets []health.Target
	for _, id := range []string{"a", "b", "c"} {
		targets = append(targets, health.Target{ID: id, URL: &url.URL{Host: id}})
	}
	group.Set(targets)
	ctx, cancel := context.WithTimeout(context.Background(), onset+time.Minute)
	defer cancel()
	_ = group.Run(ctx)
	return id, after
}

func TestWatchesLeaveOnlyAServerThatHasFrozen(t *testing.T) {
	const slow, frozen = 1500 * time.Millisecond, time.Hour
	for name, tc := range map[string]struct {
		delays map[string]time.Duration
		want   string
	}{
		"one is frozen":           {map[string]time.Duration{"a": frozen}, "a"},
		"all are slow":            {map[string]time.Duration{"a": slow, "b": slow, "c": slow}, ""},
		"all are slow, unequally": {map[string]time.Duration{"a": 3 * time.Second, "b": slow, "c": 600 * time.Millisecond}, ""},
		"all are frozen":          {map[string]time.Duration{"a": frozen, "b": frozen, "c": frozen}, ""},
		"one is a little slow":    {map[string]time.Duration{"a": 900 * time.Millisecond}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			for onset := 10 * time.Second; onset < 13*time.Second; onset += 100 * time.Millisecond {
				synctest.Test(t, func(t *testing.T) {
					if id, after := firstMove(onset, tc.delays); id != tc.want || after > 3500*time.Millisecond {
						t.Errorf("from %v on: watches leave %q after %v, want %q within 3.5 s", onset, id, after, tc.want)
					}
				})
			}
		})
	}
}

func TestWatchesStayAtAServerThatIsAlwaysSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if id, _ := firstMove(0, map[string]time.Duration{"a": 1500 * time.Millisecond}); id != "" {
			t.Errorf("watches leave %q", id)
		}
	})
}

func TestAClusterMovesTheWatchesOfAFrozenServer(t *testing.T) {
	all := servers(t, 2)
	c := run(t, all, impatient)
	frozen := all[0].Addr
	c.await("prompt probes", func() bool {
		c.history.mu.Lock()
		defer c.history.mu.Unlock()
		return len(c.history.servers) == 2 && c.history.servers[frozen].prompt > 0
	})
	all[0].Handle("GET /readyz", fakeapi.Never())
	all[0].Handle("GET /livez/ping", fakeapi.Never())
	c.ProbeNow(frozen)
	c.awaitCall("move watches " + frozen)
}

func TestARestartShowsInTheReadyServers(t *testing.T) {
	all := servers(t, 1)
	c := run(t, all)
	c.awaitState(all[0].Addr, "READY")
	before := c.Route().ReadyServers()[0].Restarts
	all[0].Down()
	c.ProbeNow("")
	c.await("no READY server", func() bool { return len(c.Route().ReadyServers()) == 0 })
	all[0].Up()
	c.await("a restart", func() bool {
		return slices.ContainsFunc(c.Route().ReadyServers(), func(s proxy.ReadyServer) bool { return s.Restarts != before })
	})
}
