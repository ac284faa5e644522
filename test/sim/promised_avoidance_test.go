//go:build slow && !race

package sim

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

// These tests check "Steering" and "Load balancing" in docs/how-failover-works.md,
// and the thresholds of ADR 0047.

func TestPromisedAProxyFailsBackAfter10Minutes(t *testing.T) {
	anyError := incident.Fault{Extent: incident.Writes, Wrap: incident.Status(500, 0)}
	for name, c := range map[string]struct {
		fault   *incident.Fault
		plan    string
		pauses  []int // in minutes, each followed by a write
		returns int   // after how many of them
	}{
		"in idle mode":                       {&incident.LostWebhook, "proxy", []int{1, 4, 4, 1, 1}, 5},
		"after its binding has expired":      {&incident.LostWebhook, "monitored-proxy", []int{6, 6}, 2},
		"at once if its write may be faulty": {&anyError, "proxy", []int{1}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, longPlans[c.plan], func(s *stage) {
				s.inject(c.fault, s.servers[0])
				s.expect(stageWrite, 500, time.Second)
				s.expect(stageWrite, http.StatusCreated, time.Second)
				s.inject(nil, s.servers[0])
				for i, minutes := range c.pauses {
					time.Sleep(time.Duration(minutes) * time.Minute)
					used := s.serverOn(s.expect(stageWrite, http.StatusCreated, time.Second).way())
					if (used == s.servers[0]) != (i+1 == c.returns) {
						s.t.Errorf("after pause %d, the write went to %s", i+1, used.name)
					}
				}
			})
		})
	}
}

func TestPromisedEventsThatEndTheFailingMarkAndBringClientsBack(t *testing.T) {
	for name, evidence := range map[string]func(*stage){
		"none":      func(*stage) {},
		"a restart": longCell{ending: endRestarted}.end,
		"the same error at all servers": func(s *stage) {
			s.inject(&incident.MissingKey, s.servers...)
		},
		"an undrain": func(s *stage) {
			for _, on := range []bool{true, false} {
				if err := s.front.running().Drain(cluster, s.servers[0].host.address.String(), on); err != nil {
					s.t.Fatal(err)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, longPlans["serve"], func(s *stage) {
				s.inject(&incident.MissingKey, s.servers[0])
				s.startLightTraffic()
				time.Sleep(time.Minute)
				if u := s.statusAt(s.front, s.servers[0]); u.Failing == nil || u.Clients > 0 {
					s.t.Fatalf("the server without the key is %+v", u)
				}
				s.inject(nil, s.servers[0])
				evidence(s)
				time.Sleep(90 * time.Second)
				repaired := name != "none"
				if u := s.statusAt(s.front, s.servers[0]); isHealthy(u) != repaired || (u.Clients >= 3) != repaired {
					s.t.Errorf("the server is %+v", u)
				}
			})
		})
	}
}

func TestPromisedServersThatFailAlikeAreNeitherMarkedNorLeft(t *testing.T) {
	for _, fault := range []*incident.Fault{&incident.MissingKey, &incident.LostWebhook} {
		onStage(t, longPlans["serve"], func(s *stage) {
			s.inject(fault, s.servers...)
			traffic := s.startLightTraffic()
			time.Sleep(2 * time.Minute)
			s.wantHealthy(s.servers...)
			if moves := s.logs.FilterMessageSnippet("client moves").Len(); moves > 0 || traffic.failed.Load() == 0 {
				s.t.Errorf("%s: %d clients have moved after %d errors", fault.Name, moves, traffic.failed.Load())
			}
		})
	}
}

// tripAndBackOff is like trip, but returns just as the breaker has reopened for about a minute.
func (s *stage) tripAndBackOff() (broken *apiServer, others []*apiServer) {
	broken, others = s.trip(500, 0)
	time.Sleep(2 * time.Minute)
	for _, state := range []string{"half-open", "open"} {
		for s.statusAt(s.front, broken).Breaker != state {
			time.Sleep(stageTick)
		}
	}
	return broken, others
}

func TestPromisedARepairedServerTakesOverInSpiteOfItsBackoff(t *testing.T) {
	for name, fail := range map[string]func(*stage, []*apiServer){
		"lose etcd":         func(s *stage, others []*apiServer) { s.setEtcdLoss(probesFail, others...) },
		"fail all requests": func(s *stage, others []*apiServer) { s.inject(apiFault(incident.Status(500, 0)), others...) },
	} {
		for servers := 2; servers <= 3; servers++ {
			t.Run(fmt.Sprint(servers-1, " others ", name), func(t *testing.T) {
				onStage(t, stagePlan{servers: servers, hosts: 1}, func(s *stage) {
					repaired, others := s.tripAndBackOff()
					s.inject(nil, repaired)
					fail(s, others)
					client := s.incidentClient("create")
					first := client.Run(s.ctx, 5*time.Second)
					if later := client.Run(s.ctx, 10*time.Second)(); first() == 0 || later > 0 {
						s.t.Errorf("%d writes failed in the first 5 s, and %d later", first(), later)
					}
				})
			})
		}
	}
}

func TestPromisedABrokenServerDoesNotTakeOver(t *testing.T) {
	for _, c := range []struct {
		code, retryAfter int
		mostReads        int64
	}{{500, 0, 8}, {429, 20, 2}} {
		onStage(t, stagePlan{servers: 2, hosts: 1}, func(s *stage) {
			broken, others := s.tripAndBackOff()
			s.inject(apiFault(incident.Status(c.code, c.retryAfter)), broken)
			s.setEtcdLoss(probesFail, others...)
			broken.storageReads.Store(0)
			time.Sleep(40 * time.Second)
			s.awaitBreaker(s.front, broken, "open", 0)
			if n := broken.storageReads.Load(); n == 0 || n > c.mostReads {
				s.t.Errorf("with %d, it got %d reads, want 1 to %d", c.code, n, c.mostReads)
			}
		})
	}
}

func TestPromisedAnOpenBreakerIsNoFailover(t *testing.T) {
	onStage(t, stagePlan{servers: 2, hosts: 1}, func(s *stage) {
		s.trip(500, 0)
		if line := s.front.running().Status().Clusters[0].Failover; !strings.HasPrefix(line, "no failover: 1 of 2") {
			s.t.Errorf("the status says %q", line)
		}
	})
}

func TestPromisedIsolatedErrorsBlameNobody(t *testing.T) {
	apply := stageRequest{"an apply", http.MethodPatch, collection + "/one", ""}
	top := stageRequest{"kubectl top", http.MethodGet, "/apis/metrics.k8s.io/v1beta1/nodes", ""}
	deployment := stageRequest{"a built-in group", http.MethodPatch, "/apis/apps/v1/namespaces/default/deployments/one", ""}
	for _, c := range []struct {
		request  stageRequest
		code     int
		message  string
		isolated bool
	}{
		{apply, 500, "failed to create typed patch object (default/one; /v1, Kind=ConfigMap): .dta: field not declared in schema", true},
		{top, 503, "service unavailable", true},
		{top, 503, "error trying to reach service: connection refused", true},
		{apply, 500, "Internal error occurred: no matching prefix found", false},
		{deployment, 500, "error trying to reach service: cluster agent disconnected", false}, // from a gateway
	} {
		onStage(t, threeServers, func(s *stage) {
			fault := faultIf(func(r *http.Request) bool { return r.URL.Path == c.request.target }, plainError(c.code, c.message))
			for range 3 {
				s.inject(fault, s.servers...)
				s.expect(c.request, c.code, time.Second)
				s.inject(nil, s.servers...)
				s.ask(c.request)
			}
			moved := s.logs.FilterMessageSnippet("client moves").Len() > 0
			if failing := s.front.running().Status().Clusters[0].Failing; failing == c.isolated || moved != (!c.isolated && c.request == apply) {
				s.t.Errorf("after %q, the cluster is failing: %t, and the client has moved: %t", c.message, failing, moved)
			}
		})
	}
}
