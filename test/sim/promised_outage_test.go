//go:build slow

package sim

import (
	"net/http"
	"sync"
	"testing"
	"time"
)

// withoutAnotherWay runs a test for a proxy and for a host.
func withoutAnotherWay(t *testing.T, servers int, test func(s *stage)) {
	t.Run("proxy", func(t *testing.T) { onStage(t, stagePlan{servers: servers, proxy: true}, test) })
	t.Run("host", func(t *testing.T) { onStage(t, stagePlan{servers: servers, hosts: 1}, test) })
}

func (s *stage) killServers(dead bool) {
	for _, server := range s.servers {
		s.net.crash(server.host, dead)
	}
}

// docs/failover.md: if the only server hangs, open requests and streams wait, and exec stays open.
func TestPromisedPauseEndsNothing(t *testing.T) {
	const pause = 44 * time.Second
	withoutAnotherWay(t, 1, func(s *stage) {
		streams := []*stageStream{s.follow(stageWatch), s.follow(stageLog), s.follow(stageExec)}
		s.ask(stageObject) // the last sign of life
		s.net.freeze(s.servers[0].host, true)
		var requests sync.WaitGroup
		for q, code := range map[stageRequest]int{stageObject: http.StatusOK, stageList: http.StatusOK, stageWrite: http.StatusCreated} {
			requests.Go(func() {
				if a := s.expect(q, code, pause+time.Second); a.took < pause {
					s.t.Errorf("%s has not waited for the server", q.name)
				}
			})
		}
		time.Sleep(pause)
		s.net.freeze(s.servers[0].host, false)
		requests.Wait()
		time.Sleep(5 * time.Second)
		for _, stream := range streams {
			s.continues(stream, pause+time.Second)
		}
	})
}

// docs/http.md: reads and writes wait for the only server until it is "unresponsive for 45 s". An exec has no limit.
func TestPromisedEndlessPauseFailsRequests(t *testing.T) {
	withoutAnotherWay(t, 1, func(s *stage) {
		exec := s.follow(stageExec)
		s.net.freeze(s.servers[0].host, true)
		var requests sync.WaitGroup
		for _, q := range []stageRequest{stageList, stageWrite} {
			requests.Go(func() {
				a := s.ask(q)
				if a.code < http.StatusBadGateway {
					s.t.Errorf("%s got %d", q.name, a.code)
				}
				s.within(q.name, a.took, 45*time.Second+stageTravel)
			})
		}
		requests.Wait()
		time.Sleep(time.Minute)
		if exec.over() {
			s.t.Error("the exec was ended")
		}
	})
}

// docs/http.md: kuberelay waits 65 s for "response headers from a live server".
func TestPromisedHeaderTimeoutAtALiveServer(t *testing.T) {
	onStage(t, stagePlan{servers: 2, proxy: true}, func(s *stage) {
		q := stageRequest{"a slow write", http.MethodPut, collection + "/unanswered", ""}
		if a := s.expect(q, http.StatusGatewayTimeout, 65*time.Second+stageTravel); a.took < 65*time.Second {
			s.t.Errorf("kuberelay gave up after %v", a.took)
		}
	})
}

// docs/failover.md: if all servers refuse connections, "the request waits up to 2 s", and the client
// then gets 503. It does not wait once the outage has lasted 10 s: see holdWindow in package cluster.
func TestPromisedRefusalsGiveAQuick503(t *testing.T) {
	for name, servers := range map[string]int{"one server": 1, "three servers": 3} {
		t.Run(name, func(t *testing.T) {
			withoutAnotherWay(t, servers, func(s *stage) {
				s.killServers(true)
				time.Sleep(stageTravel) // a write on a connection that has just broken would be in doubt
				for began := time.Now(); time.Since(began) < 15*time.Second; time.Sleep(300 * time.Millisecond) {
					limit := 2*time.Second + stageTravel
					if time.Since(began) > 11*time.Second {
						limit = stageTravel
					}
					var requests sync.WaitGroup
					for _, q := range []stageRequest{stageList, stageWrite} {
						requests.Go(func() {
							if after := s.expect(q, http.StatusServiceUnavailable, limit).header.Get("Retry-After"); after != "1" {
								s.t.Errorf("%s got Retry-After %q", q.name, after)
							}
						})
					}
					requests.Wait()
				}
			})
		})
	}
}

// docs/failover.md: "the request waits up to 2 s for a server to come back".
func TestPromisedRequestsWaitForARestart(t *testing.T) {
	const away = 1500 * time.Millisecond
	for name, servers := range map[string]int{"one server": 1, "three servers": 3} {
		t.Run(name, func(t *testing.T) {
			withoutAnotherWay(t, servers, func(s *stage) {
				s.killServers(true)
				time.Sleep(stageTravel)
				time.AfterFunc(away, func() { s.killServers(false) })
				const limit = away + time.Second/4 + stageTravel
				var requests sync.WaitGroup
				requests.Go(func() { s.expect(stageList, http.StatusOK, limit) })
				s.expect(stageWrite, http.StatusCreated, limit)
				requests.Wait()
			})
		})
	}
}

// docs/streams.md: a stream ends "when no server continues it within 30 s".
func TestPromisedStreamsWaitForARestart(t *testing.T) {
	withoutAnotherWay(t, 1, func(s *stage) {
		watch := s.follow(stageWatch)
		s.killServers(true)
		time.Sleep(15 * time.Second)
		s.killServers(false)
		time.Sleep(15 * time.Second)
		s.continues(watch, 30*time.Second)
		s.killServers(true)
		took := s.await(watch.over)
		s.within("the end of the watch", took, 30*time.Second+stageTravel)
		if took < 28*time.Second { // its attempts are up to 2 s apart
			s.t.Errorf("the watch ended after %v", took)
		}
	})
}
