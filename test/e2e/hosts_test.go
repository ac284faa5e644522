package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"
)

// The load of the tests of a service.
var (
	hostsRate    = sized(15, 200) // requests per second
	hostsWatches = sized(11, 50)
)

// learning is how long a client may need to learn of a host: it asks every 30 s.
const learning = time.Minute

// traffic is requests without retries, and watches that are never opened again.
type traffic struct {
	*load
	maps []*collection // the same config maps, since different times
	stop func()
}

func startTraffic(t *testing.T, r *relay) *traffic {
	t.Helper()
	n := tenant{namespace: r.namespace()}
	f := &traffic{load: &load{relay: r, namespace: n.namespace, run: "hosts"}, maps: []*collection{n.configMaps(t.Context(), t)}}
	f.maps[0].watchAllWays(t.Context(), hostsWatches, func(int) *relay { return r })
	f.stop = f.begin(hostsRate)
	t.Cleanup(f.stop)
	f.goOn()
	return f
}

// goOn waits for two seconds' worth of answers.
func (f *traffic) goOn() { f.awaitMore(2 * hostsRate) }

// watchesAt returns how many watches the client has at a host. While there is none, it opens
// more, with selectors that match everything and keep them from being shared.
func (f *traffic) watchesAt(t *testing.T, n *meshNode) (watches int) {
	t.Helper()
	var more *collection
	f.relay.await("a watch at "+nodeName(n.index), time.Minute, func(all map[string]upstream) bool {
		if watches = all[n.address].Streams; watches > 0 {
			return true
		}
		if more == nil {
			more = tenant{namespace: f.namespace}.configMaps(t.Context(), t)
			f.maps = append(f.maps, more)
		}
		more.watch(t.Context(), f.relay, fmt.Sprintf("resourceVersion=VERSION&labelSelector=!more-%d-%d", len(f.maps), len(more.watches)), "application/json")
		return false
	})
	return watches
}

// check ends the traffic, and compares it with the cluster.
func (f *traffic) check(ctx context.Context, t *testing.T) {
	t.Helper()
	f.goOn()
	f.stop()
	f.checkReads(t)
	f.checkCreates(t)
	for _, c := range f.maps {
		c.check(ctx)
	}
}

// firstAnswer returns how long after a time the first read was answered that began after it.
func (f *traffic) firstAnswer(since time.Time) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := time.Since(since)
	for _, s := range f.reads {
		if s.start.After(since) && s.code == http.StatusOK {
			first = min(first, s.start.Add(s.took).Sub(since))
		}
	}
	return first
}

// TestHostsFailInTurn kills, freezes and restarts each host under a client that was given the
// first one's address. In the short form, each host has only one of these faults.
func TestHostsFailInTurn(t *testing.T) {
	t.Parallel()
	s := startService(t, newMeshNetwork(t, meshNodes))
	cache := t.TempDir()
	r := s.startClient(cache)
	all := addresses(s.nodes...)
	r.awaitAllReady(all, learning)
	f := startTraffic(t, r)
	start := func(n *meshNode) { n.start(t) }
	signal := func(with os.Signal) func(*meshNode) {
		return func(n *meshNode) { check(t, n.cmd.Process.Signal(with)) }
	}
	for i, fault := range []struct {
		name       string
		fail, mend func(*meshNode)
	}{
		{"killed", func(n *meshNode) { n.end(syscall.SIGKILL) }, start},
		{"frozen", signal(syscall.SIGSTOP), signal(syscall.SIGCONT)},
		{"restarted", func(n *meshNode) { n.end(syscall.SIGTERM) }, start},
	} {
		for _, n := range sized(s.nodes[i:i+1], s.nodes) {
			name := nodeName(n.index)
			await(t, "create at "+name, func() bool { return n.count("kuberelay_requests_total", `verb="create"`) > 0 })
			watches := f.watchesAt(t, n)
			begun := time.Now()
			fault.fail(n)
			f.struck = time.Now()
			r.await("the client leaves "+name, time.Minute, func(current map[string]upstream) bool {
				return current[n.address].State != "READY" && current[n.address].Streams == 0
			})
			left := time.Since(begun)
			f.goOn()
			fault.mend(n)
			back := time.Now()
			r.awaitAllReady(all, learning)
			t.Logf("%s is %s with %d watches: left after %v, used again %v after its return",
				name, fault.name, watches, left.Round(time.Millisecond), time.Since(back).Round(time.Millisecond))
			f.goOn()
		}
	}
	f.check(t.Context(), t)

	first := s.nodes[0]
	first.end(syscall.SIGKILL)
	r.stop()
	begun := time.Now()
	r = s.startClient(cache)
	if code, _, body, err := r.request(http.MethodGet, "/api/v1/namespaces/default", ""); code != http.StatusOK {
		t.Fatalf("a client that starts while %s is down: HTTP %d %v %s", nodeName(0), code, err, body)
	}
	t.Logf("a client that starts while %s is down is served after %v", nodeName(0), time.Since(begun).Round(time.Millisecond))
	r.awaitState(first.address, "DOWN", time.Minute)
}

// TestHostsAreUpgraded upgrades each host from the last release, under a client that was given the
// first one's address.
func TestHostsAreUpgraded(t *testing.T) {
	t.Parallel()
	lastRelease(t)
	s := startService(t, newMeshNetwork(t, meshNodes), 0, 1, 2)
	r := s.startClient(t.TempDir())
	all := addresses(s.nodes...)
	r.awaitAllReady(all, learning)
	f := startTraffic(t, r)
	for _, n := range s.nodes {
		t.Logf("%s is upgraded with %d watches", nodeName(n.index), f.watchesAt(t, n))
		n.end(syscall.SIGTERM)
		f.goOn()
		n.setup.program = kuberelay
		n.start(t)
		s.awaitWhole(time.Minute)
		r.awaitAllReady(all, learning)
	}
	f.check(t.Context(), t)
}

// startCuttableService is like startService, and skips the test if no link can be cut.
func startCuttableService(t *testing.T, old ...int) *service {
	t.Helper()
	network := newMeshNetwork(t, meshNodes)
	if network.name == "" {
		t.Skip("no network namespaces: no link can be cut")
	}
	return startService(t, network, old...)
}

// awaitRelayed waits until no direct route of the host is READY and one through a peer is,
// none of them through the peer named dead. It returns the peer that has most streams.
func (n *meshNode) awaitRelayed(dead string) (peer string) {
	n.mesh.t.Helper()
	n.await("a route through a peer", time.Minute, func(all map[string]upstream) bool {
		peer = ""
		most := -1
		for _, u := range all {
			switch usable := u.Through != "" && u.Through != dead; {
			case !usable && (u.State == "READY" || u.Streams > 0):
				return false
			case usable && u.State == "READY" && u.Streams > most:
				peer, most = u.Through, u.Streams
			}
		}
		return peer != ""
	})
	if n.count("kuberelay_relayed_connections", `peer="`+peer+`"`) == 0 {
		n.mesh.t.Errorf("%s counts no connection through %s", nodeName(n.index), peer)
	}
	return peer
}

// TestHostsRelay cuts one host off from all API servers under the load of its own users, lets
// it return, and cuts it off again. Then the peer through which it goes dies, too.
func TestHostsRelay(t *testing.T) {
	t.Parallel()
	s := startCuttableService(t)
	alone := s.nodes[0]
	f := startTraffic(t, alone.byToken(s.loads[0]))
	cut := func() (peer string) {
		t.Helper()
		s.network.cutServers(alone.index)
		f.struck = time.Now()
		alone.awaitRelayed("")
		f.goOn()
		measured(t, "cut off: the first answer through a peer", f.firstAnswer(f.struck), 3*time.Second)
		return alone.awaitRelayed("")
	}
	cut()

	s.network.mendServers(alone.index)
	mended := time.Now()
	direct := alone.await("a direct route", time.Minute, func(all map[string]upstream) bool {
		return slices.ContainsFunc(alone.setup.upstreams, func(id string) bool { return all[id].State == "READY" })
	})
	measured(t, "direct again", direct, 5*time.Second)
	alone.await("no use of a peer", time.Minute, func(all map[string]upstream) bool {
		for _, u := range all {
			if u.Through != "" && u.Streams+u.InFlight > 0 {
				return false
			}
		}
		return true
	})
	measured(t, "all requests and watches direct again", time.Since(mended), 5*time.Second)
	alone.awaitAllReady(alone.setup.upstreams, time.Minute)
	f.goOn()

	peer := cut()
	s.nodes[slices.IndexFunc(s.nodes, func(n *meshNode) bool { return nodeName(n.index) == peer })].end(syscall.SIGKILL)
	f.struck = time.Now()
	other := alone.awaitRelayed(peer)
	f.goOn()
	t.Logf("%s is killed: the first answer through %s after %v", peer, other, f.firstAnswer(f.struck).Round(time.Millisecond))
	f.check(t.Context(), t)
}

// TestHostsOfTwoReleases runs the second host as the last release. Decisions pass both ways, a client
// uses all hosts, and the release serves on while a peer is cut off.
func TestHostsOfTwoReleases(t *testing.T) {
	t.Parallel()
	lastRelease(t)
	s := startCuttableService(t, 1)
	first, old, third := s.nodes[0], s.nodes[1], s.nodes[2]
	running := s.startLoad(s.loads, old, third)
	r := s.startClient(t.TempDir())
	r.awaitAllReady(addresses(s.nodes...), learning)

	drained := first.setup.upstreams[2]
	old.must("revoke", "alice")
	first.must("drain", "lab", drained)
	for _, n := range s.nodes {
		n.awaitDecided(decided{drained: []string{drained}, revoked: []string{"alice"}}, 20*time.Second)
	}
	third.must("revoke", "alice", "--lift")
	old.must("undrain", "lab", drained)
	for _, n := range s.nodes {
		n.awaitDecided(decided{}, 20*time.Second)
	}

	s.network.cutServers(first.index)
	first.awaitRelayed("")
	if code, _, body, err := first.byToken(s.alice).request(http.MethodGet, "/api/v1/pods?limit=1", ""); code != http.StatusOK {
		t.Errorf("a read through the peer: HTTP %d %v %s", code, err, body)
	}
	old.awaitStatus("word that "+nodeName(first.index)+" reaches a server only through a peer", 20*time.Second, func(status meshStatus) bool {
		return slices.ContainsFunc(status.Peers, func(p meshPeer) bool {
			relayed := func(o struct{ Upstream, State, Through string }) bool { return o.Through != "" }
			return p.Name == nodeName(first.index) && slices.ContainsFunc(p.Observations, relayed)
		})
	})
	old.awaitAllReady(old.setup.upstreams, 20*time.Second)
	old.believedNoPeer()
	s.awaitWhole(20 * time.Second)
	running.check(t, false)
}
