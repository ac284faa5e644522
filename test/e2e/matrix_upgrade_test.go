//go:build matrix

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Only the newer version serves deviceClasses, and keeps a pod's spec.resources.
const (
	upgradeFrom, upgradeTo = "1.33", "1.34"
	deviceClasses          = "/apis/resource.k8s.io/v1/deviceclasses"
	podWithResources       = `{"metadata":{"generateName":"p-"},"spec":{"resources":{"limits":{"cpu":"1"}},"containers":[{"name":"c","image":"i"}]}}`
)

// TestRollingUpgrade restarts each API server as the next version under 16 clients that
// read, write and watch and never retry. Four more begin at the first new server, while
// the others are old. No request fails, no client that has seen the new version gets an
// answer of the old one, and each watch has the events of etcd's history.
func TestRollingUpgrade(t *testing.T) {
	for _, s := range cluster.Servers {
		if !strings.Contains(s.Version(), upgradeFrom) {
			t.Fatalf("the lab runs %s: set KUBERELAY_LAB_VERSION=%s", s.Version(), upgradeFrom)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	n := newTenant(ctx, t)
	first := frontAll(t)
	u := &upgrade{t: t, tenant: n, stop: make(chan struct{}), faults: make(map[string][]string)}
	stop := sync.OnceFunc(func() {
		close(u.stop)
		u.running.Wait()
	})
	defer stop()

	callers := callersOf(ctx, t, first, "early", 16)
	maps := n.configMaps(ctx, t)
	maps.watchAllWays(ctx, len(callers), func(i int) *relay { return callers[i] })
	u.start(callers, false)
	u.awaitRounds(ctx, 2)

	check(t, cluster.Servers[0].RestartAs(ctx, upgradeTo))
	late := startAtFirstServer(ctx, t)
	classes := newCollection(ctx, t, deviceClasses, "deviceclasses", map[string]any{"spec": map[string]any{}})
	for _, r := range late {
		classes.watch(ctx, r, "resourceVersion=VERSION", "application/json")
	}
	u.start(late, true)
	u.awaitServers(ctx, first, late[0])
	// A pause makes reads late, so that they are hedged, and is too short for a failover.
	check(t, cluster.Servers[0].Stop())
	check(t, pauseFor(ctx, 1100*time.Millisecond))
	check(t, cluster.Servers[0].Cont())
	u.awaitRounds(ctx, 2)

	for _, s := range cluster.Servers[1:] {
		check(t, s.RestartAs(ctx, upgradeTo))
		u.awaitServers(ctx, first, late[0])
	}
	stop()
	u.report()
	maps.check(ctx)
	classes.check(ctx)
}

// callersOf returns n clients of a relay. Every second one has a credential of its own,
// and so a server of its own; the others share the kubeconfig's.
func callersOf(ctx context.Context, t *testing.T, r *relay, prefix string, n int) (callers []*relay) {
	t.Helper()
	for i := range n {
		who := &caller{http: client}
		if i%2 == 1 {
			name := fmt.Sprintf("%s-%d", prefix, i)
			check(t, cluster.CreateServiceAccount(ctx, name, "cluster-admin"))
			var err error
			who.token, err = cluster.ServiceAccountToken(ctx, name)
			check(t, err)
		}
		callers = append(callers, &relay{t: t, URL: r.URL, Admin: r.Admin, as: who})
		for _, s := range cluster.Servers {
			awaitCode(ctx, t, s, who.token, as{}, "GET", "/api/v1/nodes", http.StatusOK)
		}
	}
	return callers
}

// startAtFirstServer starts another kuberelay, which reaches all servers but the first
// only after each of its clients has made a request.
func startAtFirstServer(ctx context.Context, t *testing.T) []*relay {
	t.Helper()
	const host = "127.0.0.2"
	r := startRelay(t, "--kubeconfig="+cluster.UserKubeconfig("admin", 0), "--discover-servers=false", "--tls-server-name=localhost",
		"--servers="+strings.ReplaceAll(cluster.Servers[1].URL()+","+cluster.Servers[2].URL(), "127.0.0.1", host))
	callers := callersOf(ctx, t, r, "late", 4)
	for _, c := range callers {
		if code, _, body, err := c.request("GET", deviceClasses, ""); code != http.StatusOK {
			t.Fatalf("the upgraded server: HTTP %d %v %s", code, err, body)
		}
	}
	for _, s := range cluster.Servers[1:] {
		_, closeDoor, err := s.Expose(host)
		check(t, err)
		t.Cleanup(closeDoor)
	}
	return callers
}

// roundEvery is how often each client sends its requests.
const roundEvery = 2 * time.Second

// upgrade is the clients of an upgrade.
type upgrade struct {
	t       *testing.T
	tenant  tenant
	clients []*upgradeClient
	stop    chan struct{}
	running sync.WaitGroup

	mu       sync.Mutex
	requests int
	faults   map[string][]string // examples, by kind
}

type upgradeClient struct {
	*upgrade
	relay  *relay
	name   string
	rounds atomic.Int64
	sawNew atomic.Bool // an answer has come from the new version
}

func (u *upgrade) start(callers []*relay, sawNew bool) {
	for i, r := range callers {
		c := &upgradeClient{upgrade: u, relay: r, name: fmt.Sprintf("client-%d", len(u.clients))}
		c.sawNew.Store(sawNew)
		u.clients = append(u.clients, c)
		u.running.Go(func() {
			<-time.After(roundEvery * time.Duration(i) / time.Duration(len(callers))) // the clients take turns
			c.run()
		})
	}
}

// awaitServers waits until the relays use all servers, lets the clients work, and compares
// the versions in the status.
func (u *upgrade) awaitServers(ctx context.Context, relays ...*relay) {
	u.t.Helper()
	for _, r := range relays {
		r.await("all READY", time.Minute, func(all map[string]upstream) bool {
			ready := 0
			for _, s := range all {
				if s.State == "READY" {
					ready++
				}
			}
			return ready == len(cluster.Servers)
		})
	}
	u.awaitRounds(ctx, 3)
	all, err := relays[0].upstreams()
	check(u.t, err)
	for _, s := range cluster.Servers {
		if got := all[s.Address()].Version; got != s.Version() {
			u.t.Errorf("the status shows %s as version %q, want %s", s.Address(), got, s.Version())
		}
	}
}

// awaitRounds waits until each client has made n more rounds.
func (u *upgrade) awaitRounds(ctx context.Context, n int64) {
	u.t.Helper()
	var goals []int64
	for _, c := range u.clients {
		goals = append(goals, c.rounds.Load()+n)
	}
	for i, c := range u.clients {
		for c.rounds.Load() < goals[i] {
			check(u.t, pauseFor(ctx, pollEvery))
		}
	}
}

func (u *upgrade) report() {
	u.t.Helper()
	u.t.Logf("%d clients made %d requests", len(u.clients), u.requests)
	for kind, all := range u.faults {
		u.t.Errorf("%d times %s; the first: %s", len(all), kind, all[0])
	}
	for _, c := range u.clients {
		if !c.sawNew.Load() {
			u.t.Errorf("%s has never reached %s", c.name, upgradeTo)
		}
	}
}

// run sends rounds of simultaneous requests, since a balancer might spread those over the servers.
func (c *upgradeClient) run() {
	maps, pods := c.tenant.path("configmaps"), c.tenant.path("pods")
	object := func(spec string) string {
		return fmt.Sprintf(`{"metadata":{"name":%q,"labels":{"round":"r%d"}}%s}`, c.name, c.rounds.Load(), spec)
	}
	c.send("POST", maps, object(""), http.StatusCreated)
	hasClass := false
	for tick := time.Tick(roundEvery); ; c.rounds.Add(1) {
		// Answers within a round have no order, so only earlier rounds count.
		sawNew := c.sawNew.Load()
		note := func(isNew bool, fault string) {
			if isNew {
				c.sawNew.Store(true)
			} else if sawNew {
				c.fail(fault, "after it has seen "+upgradeTo)
			}
		}
		var round sync.WaitGroup
		round.Go(func() { c.send("GET", maps+"/"+c.name, "", http.StatusOK) })
		round.Go(func() { c.send("PUT", maps+"/"+c.name, object(""), http.StatusOK) })
		round.Go(func() {
			if code, body := c.send("GET", "/version", "", http.StatusOK); code == http.StatusOK {
				note(strings.Contains(body, `"v`+upgradeTo), "the old version's /version")
			}
		})
		round.Go(func() {
			if code, body := c.send("POST", pods, podWithResources, http.StatusCreated); code == http.StatusCreated {
				note(strings.Contains(body, `"limits":{"cpu"`), "a dropped field")
			}
		})
		class := deviceClasses + "?limit=1"
		if hasClass {
			class = deviceClasses + "/" + c.name
			round.Go(func() { c.send("PUT", class, object(`,"spec":{}`), http.StatusOK) })
		}
		for range 3 {
			round.Go(func() {
				if code, _ := c.send("GET", class, "", http.StatusOK, http.StatusNotFound); code == http.StatusOK || code == http.StatusNotFound {
					note(code == http.StatusOK, "404 for what exists")
				}
			})
		}
		round.Wait()
		if sawNew && !hasClass {
			code, _ := c.send("POST", deviceClasses, object(`,"spec":{}`), http.StatusCreated)
			hasClass = code == http.StatusCreated
		}
		select {
		case <-tick:
		case <-c.stop:
			return
		}
	}
}

// send notes a fault unless the answer has one of the wanted codes.
func (c *upgradeClient) send(method, path, body string, want ...int) (int, string) {
	code, _, answer, err := c.relay.request(method, path, body)
	c.mu.Lock()
	c.requests++
	c.mu.Unlock()
	if err != nil || !slices.Contains(want, code) {
		c.fail(fmt.Sprintf("HTTP %d to a %s", code, method), fmt.Sprintf("%s %v %.300s", path, err, answer))
		return 0, ""
	}
	return code, string(answer)
}

func (c *upgradeClient) fail(kind, detail string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults[kind] = append(c.faults[kind], fmt.Sprintf("%s at %s, %s", c.name, time.Now().Format("15:04:05.000"), detail))
}
