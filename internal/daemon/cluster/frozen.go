package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy"
)

// A frozen API server is DOWN after three probes have timed out. Watches need not wait that long,
// since resuming them loses nothing. They leave a server as soon as both of these hold:
//
//   - The server passed its last probe promptly, and the present probe is overdue.
//   - Another server has passed two probes in a row promptly, and the second of them began after
//     the first server's probe became overdue.
//
// A server that is always slow never meets the first condition, and in a cluster that is slow
// everywhere no server meets the second. A probe is prompt if it takes at most a quarter of its
// timeout, and overdue after half of its timeout. With the defaults, a probe begins at most 2.4 s
// after the freeze and is overdue 1 s later.

// probeHistory wraps a prober, and derives from the results what watches need to know: which
// servers have frozen, and which may have restarted.
type probeHistory struct {
	health.Prober
	// timeout returns the timeout of a probe.
	timeout func() time.Duration
	// overdue is called when a server stops answering. The other servers must be probed then.
	overdue func(id string)
	// frozen is called when the server id is still silent while the server other answers.
	frozen func(id, other string)

	mu      sync.Mutex
	servers map[string]*probedServer // by ID; guarded by mu
}

// probedServer is what the probes have shown about one server.
type probedServer struct {
	prompt   int       // probes in a row that passed promptly
	overdue  time.Time // when a probe became overdue after a prompt one; zero once the server answers
	restarts int       // how many probes have failed in a way that suggests a stopped or starting process
}

var probeOverdue = guard.At("overdue probe")

// Probe implements health.Prober.
func (h *probeHistory) Probe(ctx context.Context, t health.Target, path string, fresh bool) (r health.Result) {
	began, timeout := time.Now(), h.timeout()
	noted := make(chan struct{})
	timer := probeOverdue.After(timeout/2, func() {
		defer close(noted)
		if h.noteOverdue(t.ID) {
			h.overdue(t.ID)
		}
	})
	r = h.Prober.Probe(ctx, t, path, fresh)
	if !timer.Stop() {
		<-noted
	}
	for _, id := range h.noteResult(t.ID, r.Kind, began, time.Since(began) <= timeout/4) {
		h.frozen(id, t.ID)
	}
	return r
}

// Forget implements health.Prober.
func (h *probeHistory) Forget(id string) {
	h.Prober.Forget(id)
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.servers, id)
}

// noteOverdue records that a server's probe is overdue, if the server passed its previous probe
// promptly. It reports whether that was the case.
func (h *probeHistory) noteOverdue(id string) (sudden bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.servers[id]
	if s == nil || s.prompt == 0 {
		return false
	}
	s.prompt, s.overdue = 0, time.Now()
	return true
}

// noteResult records the result of a probe, and returns the other servers that now count as frozen.
func (h *probeHistory) noteResult(id string, kind health.ResultKind, began time.Time, prompt bool) (frozen []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.servers[id]
	if s == nil {
		s = new(probedServer)
		h.servers[id] = s
	}
	if kind != health.Timeout && kind != health.ConnectTimeout {
		s.overdue = time.Time{}
	}
	if kind != health.Timeout && kind != health.Pass && kind != health.Local {
		s.restarts++
	}
	if s.prompt++; kind != health.Pass || !prompt {
		s.prompt = 0
	}
	if s.prompt < 2 {
		return nil
	}
	for _, other := range slices.Sorted(maps.Keys(h.servers)) {
		if since := h.servers[other].overdue; !since.IsZero() && !began.Before(since) {
			frozen = append(frozen, other)
		}
	}
	return frozen
}

// restarts returns a number that changes whenever the server may have restarted.
func (h *probeHistory) restarts(id string) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s := h.servers[id]; s != nil {
		return s.restarts
	}
	return 0
}

// withHistory wraps a prober in the cluster's probeHistory.
func withHistory(c *Cluster, p health.Prober) health.Prober {
	c.history = &probeHistory{
		Prober: p, servers: map[string]*probedServer{},
		overdue: func(id string) { probeOthers(c.group, id) },
		frozen:  func(id, other string) { moveWatches(c, id, other) },
		timeout: func() time.Duration {
			return cmp.Or(c.config.Load().HealthCheck.Timeout, health.DefaultConfig().Timeout)
		},
	}
	return c.history
}

// probeOthers probes the READY servers except one.
func probeOthers(group *health.Group, except string) {
	for _, s := range group.Snapshot() {
		if s.ID != except && s.State == health.Ready {
			group.ProbeNow(s.ID)
		}
	}
}

// moveWatches moves the watches of a frozen server elsewhere, if the other server can take them.
func moveWatches(c *Cluster, frozen, other string) {
	probing, passed := c.group.Contact(frozen)
	switch {
	case c.group.State(frozen) >= health.Down: // the server's requests are cut anyway
	case !probing.IsZero() && passed.After(probing): // the server still answers requests
	case c.group.State(other) != health.Ready, c.pool.OnlyOlderBeside(frozen):
	case slices.ContainsFunc(c.pool.Status(), func(m balancer.MemberStatus) bool { return m.ID == other && m.Draining }):
	case c.pool.Paused(other):
	default:
		c.inBackground(func(ctx context.Context) {
			if n := c.hooks.MoveWatches(ctx, frozen); n > 0 {
				c.log.Info("API server has stopped answering; moving its watches to others", zap.String("upstream", frozen), zap.Int("watches", n))
			}
		})
	}
}

// readyServers implements [proxy.Cluster.ReadyServers].
func readyServers(c *Cluster) (ready []proxy.ReadyServer) {
	for _, s := range c.group.Snapshot() {
		if m := c.member(s.ID); m != nil && s.State == health.Ready {
			ready = append(ready, proxy.ReadyServer{Upstream: m.upstream, Restarts: c.history.restarts(s.ID)})
		}
	}
	return ready
}
