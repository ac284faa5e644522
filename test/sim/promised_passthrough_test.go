//go:build slow

package sim

import (
	"testing"
	"time"
)

// atEachPhase runs a test with a passthrough connection, at several times between two probes.
func atEachPhase(t *testing.T, servers int, test func(s *stage, server *apiServer, over func() bool)) {
	for phase := range 5 {
		onStage(t, withPassthrough(servers), func(s *stage) {
			server, over := s.watchThroughPassthrough()
			time.Sleep(time.Duration(phase) * 600 * time.Millisecond)
			test(s, server, over)
		})
	}
}

// disconnect loses all packets between the front and the servers for a time.
func (s *stage) disconnect(d time.Duration, servers ...*apiServer) {
	s.t.Helper()
	for _, server := range servers {
		s.part(s.front.name(), server.name)
	}
	began := s.now()
	time.Sleep(d)
	if s.front.process.undisturbed(began) {
		s.t.Error("no packet was lost")
	}
	s.net.calm()
}

func (s *stage) staysOpen(over func() bool) {
	s.t.Helper()
	if time.Sleep(10 * time.Second); over() {
		s.t.Error("the connection was closed")
	}
}

// docs/passthrough.md: at a server that sends nothing at all, "resets begin within 4.5 s".
func TestPromisedPassthroughLeavesAnUnresponsiveServer(t *testing.T) {
	for name, fail := range map[string]func(*stage, *apiServer){
		"powered off": func(s *stage, server *apiServer) { s.part(s.front.name(), server.name) },
		"frozen":      func(s *stage, server *apiServer) { s.net.freeze(server.host, true) },
		"after several gaps": func(s *stage, server *apiServer) {
			for range 3 {
				s.disconnect(2700*time.Millisecond, server)
				time.Sleep(2 * time.Second)
			}
			s.part(s.front.name(), server.name)
		},
	} {
		t.Run(name, func(t *testing.T) {
			atEachPhase(t, 3, func(s *stage, server *apiServer, over func() bool) {
				if fail(s, server); over() {
					s.t.Error("the connection was closed early")
				}
				s.within("the reset", s.await(over), 4500*time.Millisecond)
				if next, _ := s.watchThroughPassthrough(); next == server {
					s.t.Error("a new connection goes to the same server")
				}
			})
		})
	}
}

// docs/passthrough.md: "Nothing is closed in a network gap of 2.7 s, when all servers are unresponsive, or
// when there is only one".
func TestPromisedGapsCloseNoPassthroughConnection(t *testing.T) {
	atEachPhase(t, 3, func(s *stage, server *apiServer, over func() bool) {
		s.disconnect(2700*time.Millisecond, server)
		s.staysOpen(over)
	})
	for _, servers := range []int{1, 3} {
		atEachPhase(t, servers, func(s *stage, _ *apiServer, over func() bool) {
			s.disconnect(12*time.Second, s.servers...)
			s.staysOpen(over)
		})
	}
}

// The early resets of passthrough connections do not apply to other listeners. By docs/http.md, an exec
// session there waits for an unresponsive server "until it is DOWN".
func TestPromisedResetsSpareOtherListeners(t *testing.T) {
	onStage(t, withPassthrough(2), func(s *stage) {
		overWebSocket := stageWatch
		overWebSocket.upgrade = "websocket"
		exec, socket := s.follow(stageExec), s.follow(overWebSocket)
		server := s.serverOn(exec.way)
		drain := func(on bool) {
			if err := s.front.running().Drain(cluster, s.servers[1-server.n].host.address.String(), on); err != nil {
				s.t.Fatal(err)
			}
		}
		drain(true)
		_, over := s.watchThroughPassthrough()
		drain(false)
		if s.disconnect(4500*time.Millisecond, server); !over() {
			s.t.Error("the passthrough connection is still open")
		}
		s.staysOpen(func() bool { return exec.over() || socket.over() })
	})
}

// docs/known-limits.md: beside many other probers, the resets can take 9 s. They still begin within 7 s if those
// probers' first check times out 2 to 3 s after the loss, as here. The server repeats that check's result for
// up to 1 s after a stall.
func TestPromisedEtcdTimesHoldBesideOtherProbers(t *testing.T) {
	lose := func(server *apiServer, shownAfter time.Duration) {
		server.etcdLoss.Store(probesPass)
		time.AfterFunc(shownAfter, func() { server.etcdLoss.Store(probesFail) })
	}
	atEachPhase(t, 3, func(s *stage, server *apiServer, over func() bool) {
		lose(server, 3*time.Second)
		s.within("the reset", s.await(over), 7*time.Second)
		server.etcdLoss.Store(hasEtcd)
	})
	atEachPhase(t, 3, func(s *stage, server *apiServer, over func() bool) {
		lose(server, 2*time.Second)
		time.Sleep(4 * time.Second)
		if state := s.stateAt(s.front, server); state != "DEGRADED" {
			s.t.Errorf("the server is %s in the stall, want DEGRADED", state)
		}
		server.etcdLoss.Store(hasEtcd)
		s.staysOpen(over)
	})
}

// docs/failover.md: an unresponsive server is DOWN in time for a followed log to continue within 8.5 s.
// Earlier outages must not pass for a slow network.
func TestPromisedDetectionIsAsQuickAfterAnOutage(t *testing.T) {
	onStage(t, stagePlan{servers: 3, hosts: 1}, func(s *stage) {
		server := s.servers[1]
		is := func(state string) func() bool { return func() bool { return s.stateAt(s.front, server) == state } }
		for n := range 10 {
			s.part(s.front.name(), server.name)
			s.within("the detection", s.await(is("DOWN")), 8500*time.Millisecond)
			time.Sleep(time.Duration(n) * 300 * time.Millisecond)
			s.net.calm()
			s.await(is("READY"))
			time.Sleep(time.Second)
		}
	})
}
