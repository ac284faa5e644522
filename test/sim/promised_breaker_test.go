//go:build slow && !race

package sim

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

// These tests check "Circuit breakers" and "Extra load on API servers" in docs/how-failover-works.md.

var threeServers = stagePlan{servers: 3, hosts: 1}

// apiFault affects everything but the health checks.
func apiFault(wrap func(http.Handler) http.Handler) *incident.Fault {
	return &incident.Fault{Extent: incident.API, Wrap: wrap}
}

// faultIf is like apiFault, for some requests.
func faultIf(affected func(*http.Request) bool, wrap func(http.Handler) http.Handler) *incident.Fault {
	return apiFault(func(working http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if affected(r) {
				wrap(working).ServeHTTP(w, r)
			} else {
				working.ServeHTTP(w, r)
			}
		})
	})
}

func (s *stage) awaitBreaker(r *relay, server *apiServer, state string, limit time.Duration) {
	s.t.Helper()
	s.within("a breaker's change to "+state, s.await(func() bool { return s.statusAt(r, server).Breaker == state }), limit)
}

// trip breaks the client's server, and waits until one failed write has opened its breaker.
func (s *stage) trip(code, retryAfter int) (broken *apiServer, others []*apiServer) {
	s.t.Helper()
	servers := s.usedFirst()
	s.inject(apiFault(incident.Status(code, retryAfter)), servers[0])
	s.expect(stageWrite, code, stageTravel)
	s.awaitBreaker(s.front, servers[0], "open", 200*time.Millisecond)
	return servers[0], servers[1:]
}

func TestPromisedABreakerStaysOpenUntilTheRepair(t *testing.T) {
	onStage(t, threeServers, func(s *stage) {
		broken, others := s.trip(500, 0)
		broken.uidReads.Store(0)
		time.Sleep(5 * time.Minute)
		const cause = "it failed a test read (returns HTTP 500 to " + identity
		shown := slices.ContainsFunc(s.front.running().Status().Problems, func(p admin.Problem) bool {
			return p.Severity == "notice" && strings.Contains(p.Cause, cause)
		})
		lines := s.logs.FilterMessageSnippet("circuit breaker").All()
		if !shown || len(lines) != 1 || lines[0].Level != zap.WarnLevel || !s.failedTest(broken) {
			s.t.Errorf("want one warning and a notice with the cause, got %v and %+v", lines, s.front.running().Status().Problems)
		}
		if n := broken.uidReads.Load(); n > 16+2*9 { // every tenth probe, and tests with backoff
			s.t.Errorf("the server got %d UID requests", n)
		}
		s.wantHealthy(others...)
		s.inject(nil, broken)
		time.Sleep(75 * time.Second)
		if u := s.statusAt(s.front, broken); !isHealthy(u) || u.BreakerCause != "" {
			s.t.Errorf("the repaired server is %+v", u)
		}
	})
}

func TestPromisedAnOpeningBreakerMovesOnlyWaitingReads(t *testing.T) {
	onStage(t, threeServers, func(s *stage) {
		streams := []*stageStream{s.follow(stageWatch), s.follow(stageLog), s.follow(stageExec)}
		slow := s.serverOn(streams[0].way)
		// Everything takes 20 s, except the test read from storage, whose timeout would move the watch.
		others := faultIf(func(r *http.Request) bool { return r.RequestURI != identity }, incident.Delay(17*time.Second))
		s.inject(apiFault(func(h http.Handler) http.Handler { return incident.Delay(3 * time.Second)(others.Wrap(h)) }), slow)
		s.opened.Go(func() { s.expect(stageList, http.StatusOK, 6*time.Second) })
		if a := s.expect(stageWrite, http.StatusCreated, 21*time.Second); s.serverOn(a.way()) != slow || !s.failedTest(slow) {
			s.t.Errorf("the write went to %s, and the openings are %v", a.way(), s.openings(slow))
		}
		for _, stream := range streams {
			s.continues(stream, stageTravel)
		}
		if n := s.statusAt(s.front, slow).Streams; n != 3 {
			s.t.Errorf("%d of 3 streams have stayed", n)
		}
	})
}

func TestPromisedOnlyATestReadsRetryAfterDelaysTheNextTest(t *testing.T) {
	onStage(t, threeServers, func(s *stage) {
		broken, _ := s.trip(429, 3600) // although the write has got it too
		s.inject(nil, broken)
		time.Sleep(59 * time.Second)
		s.awaitBreaker(s.front, broken, "half-open", 0)
		s.awaitBreaker(s.front, broken, "closed", 4*time.Second)
	})
}

func TestPromisedABreakerStaysOpenWhileAnyServerIsBetter(t *testing.T) {
	onStage(t, threeServers, func(s *stage) {
		broken, others := s.trip(500, 0)
		slices.SortFunc(others, func(a, b *apiServer) int { return a.n - b.n }) // as they are asked
		s.inject(apiFault(incident.Status(500, 0)), others[0])
		time.Sleep(20 * time.Second)
		if s.logs.FilterMessage("circuit breaker is closed").Len() > 0 {
			s.t.Error("the breaker has closed beside a working server")
		}
		s.inject(apiFault(incident.Status(500, 0)), others[1])
		s.awaitBreaker(s.front, broken, "closed", 40*time.Second)
	})
}

func TestPromisedWithoutAnotherServerTheProbeClosesTheBreaker(t *testing.T) {
	onStage(t, stagePlan{servers: 2, hosts: 1}, func(s *stage) {
		broken, others := s.trip(500, 0)
		s.net.crash(others[0].host, true)
		s.awaitBreaker(s.front, broken, "closed", 9*time.Second)
	})
}

func TestPromisedAPeersOpenBreakerStartsATest(t *testing.T) {
	onStage(t, stagePlan{servers: 3, hosts: 2}, func(s *stage) {
		broken, _ := s.trip(500, 0)
		s.awaitBreaker(s.relays[1], broken, "open", time.Second)
		if lines := s.openings(broken); len(lines) != 2 || !strings.HasSuffix(lines[1].ContextMap()["cause"].(string), "peer relay0") {
			s.t.Errorf("the second opening does not name the peer: %v", lines)
		}
	})
	onStage(t, stagePlan{servers: 3, hosts: 2}, func(s *stage) { // a report alone changes nothing
		server := s.usedFirst()[0]
		s.inject(faultIf(func(r *http.Request) bool { return strings.HasPrefix(r.RemoteAddr, s.front.ip()) }, incident.Status(500, 0)), server)
		s.expect(stageWrite, 500, stageTravel)
		time.Sleep(20 * time.Second)
		if lines := s.openings(server); len(lines) != 1 || !isHealthy(s.statusAt(s.relays[1], server)) {
			s.t.Errorf("want only the first host's opening, got %v", lines)
		}
	})
}

func TestPromisedTestReadsAreBounded(t *testing.T) {
	const periodic = 4 // UID requests in a minute, with every tenth probe
	ofTenant := &incident.Fault{Extent: incident.Resource, Wrap: incident.Status(500, 0)}
	forbidsUID := apiFault(func(h http.Handler) http.Handler {
		return faultIf(func(r *http.Request) bool { return r.URL.Path == identity }, incident.Status(403, 0)).Wrap(ofTenant.Wrap(h))
	})
	for name, c := range map[string]struct {
		plan        stagePlan
		fault       *incident.Fault
		least, most int64
	}{
		"without errors":         {threeServers, nil, 0, periodic},
		"after 4xx":              {threeServers, &incident.Fault{Extent: incident.Resource, Wrap: incident.Status(409, 0)}, 0, periodic},
		"with a single server":   {stagePlan{servers: 1, hosts: 1}, ofTenant, 0, periodic},
		"through hosts":          {stagePlan{servers: 1, hosts: 2, proxy: true}, ofTenant, 0, 2 * periodic},
		"after a tenant's 5xx":   {threeServers, ofTenant, 8, periodic + 12},
		"without the permission": {threeServers, forbidsUID, 8, periodic + 12},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, c.plan, func(s *stage) {
				server := s.usedFirst()[0]
				s.inject(c.fault, s.servers...)
				server.uidReads.Store(0)
				failed := s.incidentClient("create").Run(s.ctx, time.Minute)()
				if n := server.uidReads.Load(); n < c.least || n > c.most || (failed > 0) != (c.fault != nil) {
					s.t.Errorf("%d UID requests after %d errors, want %d to %d", n, failed, c.least, c.most)
				}
				if lines := s.logs.FilterMessageSnippet("circuit breaker").All(); len(lines) > 0 {
					s.t.Errorf("a breaker has opened: %v", lines)
				}
			})
		})
	}
}

func TestPromisedNoTestReadInIdleMode(t *testing.T) {
	onStage(t, stagePlan{servers: 3, proxy: true}, func(s *stage) {
		broken, _ := s.trip(500, 0)
		time.Sleep(time.Minute)
		broken.uidReads.Store(0)
		if time.Sleep(10 * time.Minute); broken.uidReads.Load() > 0 {
			s.t.Errorf("%d UID requests", broken.uidReads.Load())
		}
		s.expect(stageWrite, http.StatusCreated, time.Second)
	})
}

func TestPromisedAnOverloadOfAllServersOpensAtMostOneBreaker(t *testing.T) {
	for _, wrap := range []func(http.Handler) http.Handler{incident.Status(429, 0), incident.Delay(3 * time.Second)} {
		onStage(t, stagePlan{servers: 3, hosts: 1, policy: balancer.PolicyRoundRobin}, func(s *stage) {
			s.inject(faultIf(func(*http.Request) bool { return rand.Float64() < 0.6 }, wrap), s.servers...)
			failed := s.incidentClient("create").Run(s.ctx, 2*time.Minute)()
			if spared := slices.DeleteFunc(slices.Clone(s.servers), s.failedTest); len(spared) < 2 || failed < 100 {
				s.t.Errorf("%d breakers have opened, and %d writes have failed", 3-len(spared), failed)
			}
		})
	}
}

func TestPromisedTheLastTestReadHasFiveTimesTheOtherServersTime(t *testing.T) {
	for delay, opens := range map[time.Duration]bool{2400 * time.Millisecond: false, 2600 * time.Millisecond: true} {
		onStage(t, threeServers, func(s *stage) {
			servers := s.usedFirst()
			s.inject(apiFault(incident.Delay(500*time.Millisecond)), servers[1:]...)
			s.inject(apiFault(incident.Delay(delay)), servers[0])
			if s.incidentClient("create").Run(s.ctx, 15*time.Second)(); s.failedTest(servers[0]) != opens {
				s.t.Errorf("with %v beside 0.5 s, the openings are %v", delay, s.openings(servers[0]))
			}
		})
	}
}

func TestPromisedAnotherServersTimeoutDoesNotCloseABreaker(t *testing.T) {
	onStage(t, threeServers, func(s *stage) {
		broken, _ := s.trip(429, 0)
		used := s.usedFirst()[0]
		s.inject(apiFault(incident.Delay(3*time.Second)), used)
		s.expect(stageWrite, http.StatusCreated, 4*time.Second)
		s.inject(nil, used)
		if time.Sleep(time.Minute); s.statusAt(s.front, broken).Breaker == "closed" {
			s.t.Error("the breaker has closed")
		}
	})
}

func TestPromisedTheStartDoesNotDependOnTheKubeconfigsServer(t *testing.T) {
	start := func(wrap func(http.Handler) http.Handler) stagePlan {
		return stagePlan{servers: 3, proxy: true, before: func(s *stage) { s.inject(apiFault(wrap), s.servers[0]) }}
	}
	onStage(t, start(incident.Status(429, 60)), func(s *stage) {
		s.expect(stageWrite, http.StatusTooManyRequests, time.Second)
		time.Sleep(10 * time.Second)
		s.expect(stageWrite, http.StatusCreated, time.Second)
	})
	onStage(t, start(incident.Delay(time.Hour)), func(s *stage) { s.expect(stageList, http.StatusOK, 15*time.Second) })
}
