//go:build slow && !race

package sim

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

// These tests check "When kuberelay's own credential fails" in docs/failover.md.

// refusal makes servers refuse the credential for health checks.
type refusal struct {
	anonymous int          // the status for a request without a credential; 0: it is served
	refused   atomic.Int64 // counts the requests with that credential
}

func (r *refusal) fault() *incident.Fault {
	return &incident.Fault{Extent: incident.Everything, Wrap: func(working http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			switch authorization := req.Header.Get("Authorization"); {
			case authorization == "Bearer "+probeToken:
				r.refused.Add(1)
				incident.Status(401, 0)(working).ServeHTTP(w, req)
			case authorization == "" && r.anonymous != 0:
				incident.Status(r.anonymous, 0)(working).ServeHTTP(w, req)
			default:
				working.ServeHTTP(w, req)
			}
		})
	}}
}

// refuse applies a refusal to all servers, and waits until the host probes without the credential.
func (s *stage) refuse(r *refusal) {
	s.t.Helper()
	s.inject(r.fault(), s.servers...)
	s.awaitRefusal()
}

func (s *stage) awaitRefusal() {
	s.t.Helper()
	pending := func(server *apiServer) bool {
		u := s.statusAt(s.front, server)
		return u.State != "MISCONFIGURED" || !strings.Contains(u.Reason, "health checks continue without it")
	}
	s.within("the refusal", s.await(func() bool { return !slices.ContainsFunc(s.servers, pending) }), 5*time.Second)
}

func TestPromisedFailoverNeedsNoCredential(t *testing.T) {
	for name, c := range map[string]struct {
		fail  func(*stage, *apiServer)
		limit time.Duration
	}{
		"a frozen server":       {func(s *stage, server *apiServer) { s.net.freeze(server.host, true) }, 4500 * time.Millisecond},
		"a server without etcd": {func(s *stage, server *apiServer) { s.setEtcdLoss(probesFail, server) }, 7 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, withPassthrough(2), func(s *stage) {
				s.refuse(new(refusal))
				time.Sleep(time.Minute)
				server, over := s.watchThroughPassthrough()
				c.fail(s, server)
				s.within("the reset", s.await(over), c.limit)
				if s.serverOn(s.expect(stageWrite, http.StatusCreated, stageTravel).way()) == server {
					s.t.Error("a write goes to the failed server")
				}
				s.setEtcdLoss(hasEtcd, server)
			})
		})
	}
}

func TestPromisedAHostThatStartsWithARefusedCredentialFailsOver(t *testing.T) {
	for name, anonymous := range map[string]int{"anonymous probes pass": 0, "they get 401": 401, "they are redirected": 302} {
		t.Run(name, func(t *testing.T) {
			plan := threeServers
			plan.before = func(s *stage) { s.inject((&refusal{anonymous: anonymous}).fault(), s.servers...) }
			onStage(t, plan, func(s *stage) {
				s.awaitRefusal()
				watch := s.follow(stageWatch)
				s.net.freeze(s.serverOn(watch.way).host, true)
				time.Sleep(10 * time.Second)
				s.continues(watch, 4*time.Second)
				s.expect(stageWrite, http.StatusCreated, stageTravel)
			})
		})
	}
}

func TestPromisedWritesNeedNoCredentialAfterAllServersHaveRestarted(t *testing.T) {
	onStage(t, threeServers, func(s *stage) {
		r := new(refusal)
		s.refuse(r)
		s.inject(&incident.Fault{Extent: incident.Connections}, s.servers...)
		time.Sleep(10 * time.Second)
		if state := s.stateAt(s.front, s.servers[0]); state != "DOWN" {
			s.t.Errorf("a stopped server is %s", state)
		}
		s.inject(r.fault(), s.servers...)
		s.expect(stageWrite, http.StatusCreated, time.Second)
		s.awaitRefusal()
	})
}

func TestPromisedARefusedCredentialIsReportedAndRetried(t *testing.T) {
	onStage(t, stagePlan{servers: 2, hosts: 1}, func(s *stage) {
		r := new(refusal)
		s.refuse(r)
		time.Sleep(time.Minute)
		r.refused.Store(0)
		time.Sleep(10 * time.Minute)
		s.awaitRefusal()
		if n := r.refused.Load(); n < 2*18 || n > 2*21 { // about one for each server in 30 s
			s.t.Errorf("the credential was sent %d times in 10 minutes", n)
		}
		if s.metricsShowHealthy(s.servers[0]) {
			s.t.Error("the metrics hide the refusal")
		}

		s.follow(stageWatch)
		time.Sleep(15 * time.Second) // a test read now would pause them for an hour
		s.inject(nil, s.servers...)
		reads := s.servers[0].storageReads.Load() + s.servers[1].storageReads.Load()
		repaired := func() bool { return s.metricsShowHealthy(s.servers[0]) && s.metricsShowHealthy(s.servers[1]) }
		s.within("the recovery", s.await(repaired), 33*time.Second)
		s.within("the age of READY", time.Since(s.statusAt(s.front, s.servers[0]).Since), 3*time.Second)
		time.Sleep(15 * time.Second)
		if s.servers[0].storageReads.Load()+s.servers[1].storageReads.Load() == reads {
			s.t.Error("no test read has followed")
		}
		for snippet, want := range map[string]int{
			"no API server accepts the credential": 1, "works again": 1, "API server is MISCONFIGURED": 2, "API server is READY": 4,
		} {
			if got := s.logs.FilterMessageSnippet(snippet).Len(); got != want {
				s.t.Errorf("%q was logged %d times, want %d", snippet, got, want)
			}
		}
	})
}

func TestPromisedAServerThatAloneRefusesGainsNoClients(t *testing.T) {
	onStage(t, withPassthrough(2), func(s *stage) {
		accepting, refusing := s.servers[0], s.servers[1]
		s.inject(new(refusal).fault(), refusing)
		wantAccepting := func() {
			s.await(func() bool { return s.stateAt(s.front, accepting) == "READY" })
			time.Sleep(3 * time.Second)
			for range 4 {
				if server, _ := s.watchThroughPassthrough(); server != accepting {
					s.t.Errorf("at %v, a connection leads to the server that refuses the credential", s.now())
				}
			}
		}
		wantAccepting()
		s.inject(&incident.Fault{Extent: incident.Connections}, accepting)
		time.Sleep(time.Minute)
		if server, _ := s.watchThroughPassthrough(); server != refusing {
			s.t.Error("the only running server gets no connection")
		}
		s.inject(nil, accepting)
		wantAccepting()
	})
}
