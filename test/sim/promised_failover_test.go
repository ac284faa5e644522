//go:build slow

package sim

import (
	"net/http"
	"sync"
	"testing"
	"time"
)

// The tests in the files promised_* check the times that the manual promises. They see only what a client and
// an operator see. Where the manual says "a few seconds" or "when the server is DOWN", the limit is the
// longest time that was measured, rounded up. With -v, they print what they measure, and -args -moments=20
// tries more moments.

// promisedFault is a fault after which the client still has a route to the cluster.
type promisedFault struct {
	name   string
	plan   stagePlan
	strike func(s *stage, way string)
	promisedTimes
}

// promisedTimes are counted from the fault. "Failover time" in docs/failover.md has those of API servers.
type promisedTimes struct {
	read, hedged, write time.Duration // until a request that is sent right after it is answered
	watch, log          time.Duration // until a stream continues
	reset, upgrade      time.Duration // until an upgraded connection ends, and until a new one is open
}

func promisedFaults() []promisedFault {
	const second, ms = time.Second, time.Millisecond
	var (
		proxy   = stagePlan{servers: 3, proxy: true}
		host    = stagePlan{servers: 3, hosts: 1}
		hosts   = stagePlan{servers: 1, hosts: 2, proxy: true}
		relayed = stagePlan{servers: 1, hosts: 2, relaying: true}
	)
	kill := func(s *stage, way string) { s.net.crash(s.serverOn(way).host, true) }
	freeze := func(s *stage, way string) { s.net.freeze(s.serverOn(way).host, true) }
	cutOff := func(s *stage, way string) { s.part(s.front.name(), s.serverOn(way).name) }
	killHost := func(s *stage, way string) { s.hostOn(way).kill() }
	freezeHost := func(s *stage, way string) {
		for _, l := range s.hostOn(way).listeners {
			s.net.freeze(l, true)
		}
	}
	cutOffHost := func(s *stage, way string) { s.part(s.hostOn(way).name(), s.serverOn(way).name) }
	const soon = 100 * ms
	atOnce := promisedTimes{read: soon, hedged: soon, write: soon, watch: soon, log: soon, reset: soon, upgrade: soon}
	silent := promisedTimes{
		read: 2500 * ms, hedged: soon, write: 6500 * ms, watch: 4 * second, log: 8500 * ms, reset: 4500 * ms, upgrade: 3*second + soon,
	}
	// If a host's caller or relay has another way, the host waits no more than 2 s for a connection.
	return []promisedFault{
		{"a server is killed", proxy, kill, atOnce},
		{"a server is frozen", proxy, freeze, silent},
		{"a server is cut off", proxy, cutOff, silent},
		{"a server of a host is frozen", host, freeze, silent},
		{"a host is killed", hosts, killHost, atOnce},
		{"a host is frozen", hosts, freezeHost, silent},
		{"a host is cut off and its caller has another", hosts, cutOffHost, promisedTimes{
			read: 7500 * ms, hedged: soon, write: 7500 * ms, watch: 10 * second, log: 10 * second, reset: 6 * second, upgrade: 2*second + soon,
		}},
		{"a host is cut off and has a relay", relayed, cutOffHost, promisedTimes{
			read: 1500 * ms, hedged: 1500 * ms, write: 4500 * ms, watch: 4 * second, log: 6500 * ms, reset: 4500 * ms, upgrade: 2*second + soon,
		}},
	}
}

func afterEachFault(t *testing.T, test func(s *stage, f promisedFault)) {
	for _, f := range promisedFaults() {
		t.Run(f.name, func(t *testing.T) { onStage(t, f.plan, func(s *stage) { test(s, f) }) })
	}
}

// docs/failover.md: if a server hangs, reads and watches move within 4 s. Hedged ones move sooner.
func TestPromisedReadsMove(t *testing.T) {
	moves := func(s *stage, f promisedFault, q stageRequest, idle, limit time.Duration) {
		way := s.ask(q).way()
		time.Sleep(idle)
		f.strike(s, way)
		if a := s.expect(q, http.StatusOK, limit); a.way() == way && !f.plan.relaying {
			s.t.Errorf("%s still went by %s", q.name, way)
		}
	}
	t.Run("plain", func(t *testing.T) {
		afterEachFault(t, func(s *stage, f promisedFault) { moves(s, f, stageList, 0, f.read) })
	})
	t.Run("hedged", func(t *testing.T) {
		afterEachFault(t, func(s *stage, f promisedFault) { moves(s, f, stageObject, 0, f.hedged) })
	})
	t.Run("after an idle time", func(t *testing.T) {
		for _, f := range promisedFaults() {
			if f.plan.proxy { // a host probes whether or not it has requests
				t.Run(f.name, func(t *testing.T) {
					onStage(t, f.plan, func(s *stage) { moves(s, f, stageList, 90*time.Second, f.read) })
				})
			}
		}
	})
}

// docs/streams.md: if its server fails, a stream moves "at once or within
// seconds". "Failover time" in docs/failover.md has the limits.
func TestPromisedStreamsContinue(t *testing.T) {
	for _, q := range []stageRequest{stageWatch, stageLog} {
		t.Run(q.name, func(t *testing.T) {
			afterEachFault(t, func(s *stage, f promisedFault) {
				limit := f.log
				if q == stageWatch {
					limit = f.watch
				}
				stream := s.follow(q)
				f.strike(s, stream.way)
				time.Sleep(limit + time.Second)
				s.continues(stream, limit)
			})
		})
	}
}

// docs/failover.md: a write that was already sent to a server that hangs gets 504, when the server is DOWN. Later
// writes do not wait.
func TestPromisedWritesDoNotHang(t *testing.T) {
	afterEachFault(t, func(s *stage, f promisedFault) {
		f.strike(s, s.ask(stageWrite).way())
		a := s.ask(stageWrite)
		if a.code != http.StatusCreated && a.code != http.StatusBadGateway && a.code != http.StatusGatewayTimeout {
			s.t.Errorf("the write got %d", a.code)
		}
		s.within("the first write", a.took, f.write)
		time.Sleep(f.write - a.took)
		s.expect(stageWrite, http.StatusCreated, stageTravel)
	})
}

// docs/forward.md: if "an API server or host dies or freezes", open connections are reset, and new ones
// "go through another API server or host". The command listens on real ports, which stop the simulated
// clock, so this test sends its requests: it repeats the upgrade five times a second.
func TestPromisedForwardRecovers(t *testing.T) {
	afterEachFault(t, func(s *stage, f promisedFault) {
		session := s.follow(stageForward)
		f.strike(s, session.way)
		var both sync.WaitGroup
		both.Go(func() { s.within("the end of the session", s.await(session.over), f.reset) })
		began := time.Now()
		for s.ask(stageForward).code != http.StatusSwitchingProtocols && time.Since(began) < time.Minute {
			time.Sleep(200 * time.Millisecond)
		}
		s.within("the next session", time.Since(began), f.upgrade)
		both.Wait()
	})
}

// docs/failover.md: streams leave a drained server "within about a second".
// docs/gossip.md: drains "apply on all hosts within a fraction of a second".
func TestPromisedDrainMovesStreams(t *testing.T) {
	for name, orderAt := range map[string]int{"at the host": 0, "at its peer": 1} {
		t.Run(name, func(t *testing.T) {
			onStage(t, stagePlan{servers: 2, hosts: 2}, func(s *stage) {
				watch, log := s.follow(stageWatch), s.follow(stageLog)
				server := s.serverOn(watch.way)
				streams := func() (n int64) {
					for _, u := range s.front.running().Status().Clusters[0].Upstreams {
						if u.ID == server.host.address.String() {
							n += u.Streams
						}
					}
					return n
				}
				if n := streams(); n != 2 {
					s.t.Fatalf("%s has %d streams, want both", server.name, n)
				}
				if err := s.relays[orderAt].running().Drain(cluster, server.host.address.String(), true); err != nil {
					s.t.Fatal(err)
				}
				s.within("the drain", s.await(func() bool { return streams() == 0 }), time.Second+stageTravel)
				s.net.freeze(server.host, true) // a stream that is still there would show it
				time.Sleep(2 * time.Second)
				s.continues(watch, time.Second)
				s.continues(log, time.Second)
			})
		})
	}
}

// docs/how-failover-works.md: a read that has waited about 2 s on a reused connection may be repeated over a new
// connection to the same server.
func TestPromisedReadLeavesADeadConnection(t *testing.T) {
	onStage(t, stagePlan{servers: 1, proxy: true}, func(s *stage) {
		for _, l := range s.net.of(func(l *link) bool { return l.host == s.servers[0].host }) {
			l.Update(func() { l.muted = true })
		}
		if a := s.expect(stageObject, http.StatusOK, 2*time.Second+stageTravel); a.took < stageTravel {
			s.t.Error("the read met no dead connection")
		}
	})
}
