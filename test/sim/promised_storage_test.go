//go:build slow && !race

package sim

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

// These tests check "When a server loses its storage" in docs/failover.md, and the load of the storage test.

// storageFault affects the requests that a watch cache cannot serve.
func storageFault(wrap func(http.Handler) http.Handler) *incident.Fault {
	return faultIf(func(r *http.Request) bool {
		return strings.HasPrefix(r.URL.Path, "/api/v1/") && !r.URL.Query().Has("resourceVersion")
	}, wrap)
}

// plainError is a fault that responds with a text.
func plainError(code int, message string) func(http.Handler) http.Handler {
	return func(http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, message, code) })
	}
}

// readyzFault makes one check of /readyz fail.
func readyzFault(check string) *incident.Fault {
	return &incident.Fault{Extent: incident.Everything, Wrap: func(working http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/readyz" {
				http.Error(w, "[-]"+check+" failed: reason withheld", http.StatusInternalServerError)
			} else {
				working.ServeHTTP(w, r)
			}
		})
	}}
}

var webSocketWatch = stageRequest{"a watch that cannot be resumed", http.MethodGet, stageWatch.target, "websocket"}

func TestPromisedOpenWorkLeavesAServerWithoutStorage(t *testing.T) {
	for name, c := range map[string]struct {
		fault *incident.Fault
		moves time.Duration
		cause string
	}{
		"errors": {storageFault(incident.Status(500, 0)), 13 * time.Second, "cannot read from its storage"},
		"a hang": {storageFault(incident.Delay(time.Hour)), 25 * time.Second, "cannot read from its storage"},
		"no KMS": {readyzFault("kms-provider-0"), 13 * time.Second, "has lost its KMS plugin"},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, threeServers, func(s *stage) {
				continuing := []*stageStream{s.follow(stageWatch), s.follow(stageLog), s.follow(stageExec)}
				ending := s.follow(webSocketWatch)
				server := s.serverOn(ending.way)
				s.inject(c.fault, server)
				moved := s.await(func() bool { return s.statusAt(s.front, server).Streams == 3 })
				s.within("the move", moved, c.moves)
				if ending.over() {
					s.t.Error("a watch has ended before the other has moved")
				}
				s.within("the end", moved+s.await(ending.over), 25*time.Second)
				time.Sleep(time.Minute)
				for _, stream := range continuing {
					s.continues(stream, stageTravel)
				}
				if u := s.statusAt(s.front, server); u.Streams != 2 || isHealthy(u) || len(s.openings(server)) > 1 {
					s.t.Errorf("the server is %+v, with the openings %v", u, s.openings(server))
				}
				if lines := s.logs.FilterMessageSnippet("API server " + c.cause).All(); len(lines) != 2 {
					s.t.Errorf("want the cause of the move and of the end, got %v", lines)
				}
				s.inject(nil, server)
				time.Sleep(90 * time.Second)
				if u := s.statusAt(s.front, server); !isHealthy(u) {
					s.t.Errorf("the repaired server is %+v", u)
				}
			})
		})
	}
}

func TestPromisedHangingWritesStartAStorageTest(t *testing.T) {
	onStage(t, threeServers, func(s *stage) {
		s.inject(storageFault(incident.Delay(time.Hour)), s.usedFirst()[0])
		client := s.incidentClient("create")
		first := client.Run(s.ctx, 13*time.Second)
		if later := client.Run(s.ctx, time.Minute)(); first() == 0 || later > 0 {
			s.t.Errorf("%d writes failed in the first 13 s, and %d later", first(), later)
		}
	})
}

func TestPromisedAnErrorOfEtcdStartsAStorageTest(t *testing.T) {
	onStage(t, threeServers, func(s *stage) {
		s.inject(storageFault(plainError(500, "etcdserver: no leader")), s.usedFirst()[0])
		s.expect(stageWrite, 500, stageTravel)
		time.Sleep(time.Second)
		s.expect(stageWrite, http.StatusCreated, stageTravel)
	})
}

func TestPromisedStorageFaultsEndConnectionsOnceIn5Minutes(t *testing.T) {
	onStage(t, withPassthrough(3), func(s *stage) {
		first, over := s.watchThroughPassthrough()
		s.inject(storageFault(incident.Status(500, 0)), first)
		s.within("the first reset", s.await(over), 25*time.Second)
		second, over := s.watchThroughPassthrough()
		s.inject(readyzFault("kms-providers"), second)
		time.Sleep(285 * time.Second)
		s.staysOpen(over)
		if s.logs.FilterMessageSnippet("closing nothing yet").Len() == 0 {
			s.t.Error("the log does not say why the connection stays")
		}
		s.within("the second reset", s.await(over), 10*time.Second)
	})
}

// twoInThree applies a fault to two of every three requests.
func twoInThree(wrap func(http.Handler) http.Handler) func(http.Handler) http.Handler {
	var requests atomic.Int64
	return faultIf(func(*http.Request) bool { return requests.Add(1)%3 != 0 }, wrap).Wrap
}

func TestPromisedNothingEndsWithoutABetterServer(t *testing.T) {
	const never = time.Hour
	hang := storageFault(incident.Delay(time.Hour))
	for name, c := range map[string]struct {
		servers     int
		fault       *incident.Fault
		othersAfter time.Duration // when the other servers get the fault too
	}{
		"the only server":             {1, readyzFault("kms-providers"), never},
		"a slow server":               {3, storageFault(incident.Delay(4 * time.Second)), never},
		"a server that throttles":     {3, storageFault(incident.Status(429, 1)), never},
		"the etcd of Events":          {3, readyzFault("etcd-override-0"), never},
		"all hang":                    {3, hang, 0},
		"all fail":                    {3, storageFault(incident.Status(500, 0)), 0},
		"all hang now and then":       {2, storageFault(twoInThree(incident.Delay(time.Hour))), 0},
		"all report the KMS, in turn": {3, readyzFault("kms-providers"), 20 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, withPassthrough(c.servers), func(s *stage) {
				server, over := s.watchThroughPassthrough()
				s.inject(c.fault, server)
				defer time.AfterFunc(c.othersAfter, func() { s.inject(c.fault, s.servers...) }).Stop()
				time.Sleep(90 * time.Second)
				s.staysOpen(over)
				if server.injector.Injected.Load() == 0 {
					s.t.Error("the fault has affected no request")
				}
			})
		})
	}
}

func TestPromisedAStallOfAllDelaysTheEndByAMinute(t *testing.T) {
	onStage(t, withPassthrough(2), func(s *stage) {
		server, over := s.watchThroughPassthrough()
		s.inject(storageFault(incident.Delay(time.Hour)), s.servers...)
		time.Sleep(30 * time.Second)
		s.inject(nil, s.servers[1-server.n])
		time.Sleep(50 * time.Second)
		s.staysOpen(over)
		s.within("the reset", s.await(over), 30*time.Second)
	})
}

func TestPromisedStorageReadsAreBounded(t *testing.T) {
	slowWrites := &incident.Fault{Extent: incident.Writes, Wrap: incident.Delay(3 * time.Second)}
	for name, c := range map[string]struct {
		plan        stagePlan
		streams     int
		fault       *incident.Fault
		least, most int64 // at all servers together, in a minute
	}{
		"without streams":        {threeServers, 0, nil, 0, 0},
		"with streams":           {threeServers, 3, nil, 5, 6},
		"with passthrough":       {withPassthrough(3), 3, nil, 5, 6},
		"with a single server":   {stagePlan{servers: 1, hosts: 1}, 1, slowWrites, 0, 0},
		"through hosts":          {stagePlan{servers: 1, hosts: 2, proxy: true}, 1, nil, 0, 0},
		"beside slow writes":     {threeServers, 1, slowWrites, 8, 12},
		"when all fail":          {threeServers, 1, storageFault(incident.Status(500, 0)), 10, 3 * 12},
		"without the permission": {threeServers, 1, storageFault(incident.Status(403, 0)), 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, c.plan, func(s *stage) {
				for range c.streams {
					if c.plan.passthrough {
						s.watchThroughPassthrough()
					} else {
						s.follow(stageWatch)
					}
				}
				s.inject(c.fault, s.servers...)
				reads := func() (n int64) {
					for _, server := range s.servers {
						n += server.storageReads.Load()
					}
					return n
				}
				before := reads()
				defer s.incidentClient("create").Run(s.ctx, time.Minute)()
				if n := reads() - before; n < c.least || n > c.most {
					s.t.Errorf("%d reads from storage, want %d to %d", n, c.least, c.most)
				}
			})
		})
	}
}
