//go:build slow

package sim

import (
	"crypto/tls"
	"io"
	"net/http"
	"path"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
)

// etcdLoss is how a stage's server without etcd responds to /readyz and /livez. A real one hangs, or
// fails at once if another prober has just run the check.
type etcdLoss = int32

const (
	hasEtcd etcdLoss = iota
	probesHang
	probesFail
	probesAlternate
	probesPass // other probers run the check, and none of their checks has timed out yet
)

// awaitEtcd holds a request that needs etcd while the server has none. It reports whether to serve it.
func (s stageServer) awaitEtcd(w http.ResponseWriter, r *http.Request) bool {
	probe, loss := r.URL.Path == "/readyz" || r.URL.Path == "/livez", s.etcdLoss.Load()
	if probe && (loss == probesFail || loss == probesAlternate && s.now()/(2*time.Second)%2 == 0) {
		http.Error(w, "[-]etcd failed: reason withheld", http.StatusInternalServerError)
		return false
	}
	cached := probe && loss == probesPass || r.URL.Query().Has("resourceVersion") || path.Base(r.URL.Path) == "ping" || r.URL.Path == "/version"
	if !cached {
		s.blockWithoutEtcd(r)
	}
	return true
}

func (s stageServer) blockWithoutEtcd(r *http.Request) {
	for s.etcdLoss.Load() != hasEtcd && r.Context().Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
}

func forEachEtcdLoss(t *testing.T, p stagePlan, test func(s *stage, loss etcdLoss)) {
	for name, loss := range map[string]etcdLoss{"hang": probesHang, "fail": probesFail, "alternate": probesAlternate} {
		t.Run("probes "+name, func(t *testing.T) { onStage(t, p, func(s *stage) { test(s, loss) }) })
	}
}

// docs/failover.md: "Reads and watches move within 5 s", and "exec sessions and writes in flight continue".
func TestPromisedTrafficLeavesAServerWithoutEtcd(t *testing.T) {
	forEachEtcdLoss(t, stagePlan{servers: 3, proxy: true}, func(s *stage, loss etcdLoss) {
		overWebSocket := stageWatch
		overWebSocket.upgrade = "websocket"
		watch, exec, log, socket := s.follow(stageWatch), s.follow(stageExec), s.follow(stageLog), s.follow(overWebSocket)
		server := s.serverOn(watch.way)
		server.etcdLoss.Store(loss)
		s.opened.Go(func() { s.expect(stageWrite, http.StatusCreated, time.Minute) })
		s.opened.Go(func() { s.expect(stageObject, http.StatusOK, 5*time.Second) })
		s.opened.Go(func() { s.within("the end of a watch that cannot move", s.await(socket.over), 7*time.Second) })
		s.within("moving cached reads", s.await(func() bool { return s.ask(stageList).way() != watch.way }), 5*time.Second)
		time.Sleep(20 * time.Second)
		s.continues(watch, 5*time.Second)
		s.continues(exec, stageTravel)
		s.continues(log, stageTravel)
		if state := s.stateAt(s.front, server); state != "DEGRADED" {
			s.t.Errorf("the server is %s, want DEGRADED", state)
		}
		server.etcdLoss.Store(hasEtcd)
		time.Sleep(time.Second)
	})
}

func withPassthrough(servers int) stagePlan {
	return stagePlan{servers: servers, hosts: 1, passthrough: true, edit: func(c *config.Configuration) {
		raw := config.DefaultListener("raw", "systemd:raw", cluster)
		raw.Mode = config.Passthrough
		c.Listeners = append(c.Listeners, raw)
	}}
}

// watchThroughPassthrough returns the server of a new watch, and a func that reports its end.
func (s *stage) watchThroughPassthrough() (server *apiServer, over func() bool) {
	transport := s.http.Transport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
	r, _ := http.NewRequestWithContext(s.ctx, http.MethodGet, "https://127.0.0.1:7443"+stageWatch.target, http.NoBody)
	resp, err := transport.RoundTrip(r)
	if err != nil {
		s.t.Fatal(err)
	}
	var ended atomic.Bool
	s.opened.Go(func() {
		defer resp.Body.Close()
		_, _ = io.Copy(io.Discard, resp.Body)
		ended.Store(true)
	})
	return s.serverOn(resp.Header.Get(serverHeader)), ended.Load
}

// docs/failover.md: passthrough connections are closed, and "That begins within 7 s".
func TestPromisedPassthroughLeavesAServerWithoutEtcd(t *testing.T) {
	forEachEtcdLoss(t, withPassthrough(3), func(s *stage, loss etcdLoss) {
		server, over := s.watchThroughPassthrough()
		server.etcdLoss.Store(loss)
		s.within("the reset", s.await(over), 7*time.Second)
		if next, _ := s.watchThroughPassthrough(); next == server {
			s.t.Error("a new connection goes to the same server")
		}
	})
}

// docs/failover.md: "Nothing is closed in a stall of 3 s, when all servers lose etcd, or when there is only one".
func TestPromisedEtcdStallsCloseNothing(t *testing.T) {
	for name, c := range map[string]struct {
		servers      int
		used, others time.Duration // how long they are without etcd
	}{
		"a stall of 3 s":                     {3, 3 * time.Second, 0},
		"all servers, and the used one last": {3, 33 * time.Second, 30 * time.Second},
		"the only server":                    {1, 30 * time.Second, 0},
	} {
		t.Run(name, func(t *testing.T) {
			forEachEtcdLoss(t, withPassthrough(c.servers), func(s *stage, loss etcdLoss) {
				used, over := s.watchThroughPassthrough()
				for _, server := range s.servers {
					lasts := c.others
					if server == used {
						lasts = c.used
					}
					if lasts == 3*time.Second && loss != probesHang { // in a stall, a check fails only by its timeout
						server.etcdLoss.Store(probesHang)
						time.AfterFunc(2*time.Second, func() { server.etcdLoss.Store(loss) })
					} else {
						server.etcdLoss.Store(loss)
					}
					time.AfterFunc(lasts, func() { server.etcdLoss.Store(hasEtcd) })
				}
				states := map[string]bool{}
				for range 200 {
					time.Sleep(250 * time.Millisecond)
					states[s.stateAt(s.front, used)] = true
				}
				if over() || states["DOWN"] || c.used > 3*time.Second && !states["DEGRADED"] {
					s.t.Errorf("the connection was closed: %t; its server had the states %v", over(), states)
				}
			})
		})
	}
}
