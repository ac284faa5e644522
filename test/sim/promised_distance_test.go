//go:build slow

package sim

import (
	"math"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// These tests check "Hosts in several regions" in docs/hosts.md.

const (
	nearTrip = 5 * time.Millisecond
	farTrip  = 150 * time.Millisecond
	// moveMessage is logged for each move to a faster host.
	moveMessage = "proxy moves to a faster host"
)

// region has a host's round-trip times.
type region struct {
	toUser, toCluster time.Duration
	jitter            time.Duration // the most that is added to toUser
}

// regionStage has a proxy and two hosts, which start out equally fast.
type regionStage struct {
	*stage
	regions     atomic.Pointer[map[string]region] // by the host's name
	used, other *relay                            // the proxy's first choice, and the other host
}

func onRegions(t *testing.T, test func(s *regionStage)) {
	t.Helper()
	t.Parallel()
	var s *regionStage
	before := func(base *stage) {
		s = &regionStage{stage: base}
		s.regions.Store(&map[string]region{})
		s.net.distance = s.distance
	}
	onStage(t, stagePlan{servers: 1, hosts: 2, proxy: true, before: before}, func(*stage) {
		s.used = s.read()
		s.other = s.relays[1-s.used.n]
		test(s)
	})
}

func (s *regionStage) place(used, other region) {
	s.regions.Store(&map[string]region{s.used.name(): used, s.other.name(): other})
}

// distance implements [network.distance].
func (s *regionStage) distance(l *link) time.Duration {
	regions := *s.regions.Load()
	if strings.HasPrefix(l.host.name, "server") {
		return regions[l.from.name].toCluster / 2
	}
	r := regions[l.host.name]
	jitter := time.Duration(s.draw("jitter"+l.host.name) * float64(r.jitter))
	return (r.toUser + jitter) / 2
}

// read returns the host that serves a read.
func (s *regionStage) read() *relay {
	return s.hostOn(s.expect(stageList, http.StatusOK, 2*time.Second).way())
}

// readFor reads for some time, and returns when the reads have changed their host.
func (s *regionStage) readFor(d time.Duration) (moves []time.Duration) {
	for end := s.now() + d; s.now() < end; time.Sleep(2 * time.Second) {
		if at := s.read(); at != s.used {
			s.other = s.used
			s.used = at
			moves = append(moves, s.now())
		}
	}
	return moves
}

func TestPromisedAProxyMovesToAFasterHost(t *testing.T) {
	onRegions(t, func(s *regionStage) {
		far, near := s.used, s.other
		watch := s.follow(stageWatch)
		s.place(region{toUser: farTrip, toCluster: farTrip}, region{toUser: nearTrip})
		if moves := s.readFor(35 * time.Second); len(moves) != 1 {
			s.t.Fatalf("moves at %v, want one", moves)
		}
		s.expect(stageList, http.StatusOK, stageTravel)
		s.continues(watch, time.Second)

		want := map[string]time.Duration{hostID(far): 2 * farTrip, hostID(near): nearTrip}
		for _, u := range s.front.running().Status().Clusters[0].Upstreams {
			if math.Abs(u.HostLatency-float64(want[u.ID].Milliseconds())) > 5 {
				s.t.Errorf("%s has the latency %v ms, want about %v", u.ID, u.HostLatency, want[u.ID])
			}
			if u.ID == hostID(far) && u.Streams != 1 {
				s.t.Errorf("the distant host has %d streams, want the watch", u.Streams)
			}
		}
		logged := s.logs.FilterMessage(moveMessage).All()
		if len(logged) != 1 {
			s.t.Fatalf("the log has %v, want one move", logged)
		}
		for field, id := range map[string]string{"latency": hostID(far), "toLatency": hostID(near)} {
			text, _ := logged[0].ContextMap()[field].(string)
			if got, _ := time.ParseDuration(text); (got - want[id]).Abs() > 5*time.Millisecond {
				s.t.Errorf("the log has the %s %q, want about %v", field, text, want[id])
			}
		}
	})
}

func TestPromisedAnIdleProxyMovesToAFasterHost(t *testing.T) {
	onRegions(t, func(s *regionStage) {
		s.place(region{toUser: farTrip}, region{toUser: nearTrip})
		time.Sleep(3 * time.Minute)
		if s.read() != s.other {
			s.t.Error("the first read after idle mode went to the distant host")
		}
	})
}

func TestPromisedAHostFarFromTheClusterAttractsNoProxy(t *testing.T) {
	onRegions(t, func(s *regionStage) {
		s.place(region{toUser: farTrip}, region{toUser: nearTrip, toCluster: farTrip})
		if moves := s.readFor(time.Minute); len(moves) > 0 {
			s.t.Errorf("moves at %v", moves)
		}
	})
}

// The short forms of the next two tests rely on package balancer, which tests the whole hour.

func TestPromisedEqualHostsKeepTheirProxy(t *testing.T) {
	onRegions(t, func(s *regionStage) {
		equal := region{toUser: nearTrip, jitter: 300 * time.Millisecond}
		s.place(equal, equal)
		if moves := s.readFor(time.Duration(testenv.Size(2, 60)) * time.Minute); len(moves) > 0 {
			s.t.Errorf("moves at %v", moves)
		}
		for _, u := range s.front.running().Status().Clusters[0].Upstreams {
			if u.HostLatency < 50 {
				s.t.Errorf("this test shows nothing: %s has the latency %v ms", u.ID, u.HostLatency)
			}
		}
	})
}

func TestPromisedAProxyMovesOnceInTenMinutes(t *testing.T) {
	onRegions(t, func(s *regionStage) {
		minutes := testenv.Size(3, 60)
		var moves []time.Duration
		for range minutes {
			s.place(region{toUser: farTrip}, region{toUser: nearTrip})
			moves = append(moves, s.readFor(time.Minute)...)
		}
		if want := (minutes + 9) / 10; len(moves) < want {
			s.t.Errorf("this test shows too little: moves at %v, want at least %d", moves, want)
		}
		for i := 1; i < len(moves); i++ {
			if moves[i]-moves[i-1] < 10*time.Minute {
				s.t.Errorf("moves at %v and %v", moves[i-1], moves[i])
			}
		}
	})
}
