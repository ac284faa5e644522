//go:build slow && !race

package sim

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

const (
	staleAfter     = 30 * time.Second // how long a client may receive nothing
	statusLag      = 5 * time.Second  // how much later than the client the status may settle
	recoveryLimit  = 45 * time.Second // from the repair to a healthy status
	minObservation = 6 * time.Second
)

// streamIncident is one run of a cell.
type streamIncident struct {
	*stage
	streamCell
	client    *streamClient
	upstreams []*streamServer
	broken    []*streamServer
	carrier   atomic.Pointer[streamServer] // the last to send a part of the cell's traffic
}

func newStreamIncident(s *stage, c streamCell) *streamIncident {
	in := &streamIncident{stage: s, streamCell: c}
	for _, server := range s.servers {
		in.upstreams = append(in.upstreams, newStreamServer(in, server))
	}
	return in
}

// version returns the cluster's resource version, which grows by one at each tick.
func (in *streamIncident) version() int { return int(in.now() / stageTick) }

func (in *streamIncident) play() {
	in.startTraffic()
	for f := in.fault; f != nil; f = f.then {
		in.breakCarrier(f)
	}
	in.judge()

	for _, server := range in.broken {
		server.repair()
	}
	in.broken = nil
	recovered := holdsWithin(recoveryLimit, func() bool {
		return in.statusMismatch() == "" && time.Since(in.client.snapshot().lastPause) > time.Second
	})
	seen := in.client.snapshot()
	if !recovered {
		in.t.Errorf("NO-RETURN: after the repair, the last item is %v old; %s", time.Since(seen.lastItem), in.statusMismatch())
	}
	if seen.wrong != "" {
		in.t.Errorf("WRONG: %s", seen.wrong)
	}
}

// startTraffic returns between two ticks, while a list or the initial events are still being sent.
func (in *streamIncident) startTraffic() {
	time.Sleep(3 * time.Second)
	in.wantHealthy(in.servers...)
	in.client = startStreamClient(in)
	in.await(func() bool { return in.client.snapshot().items > 0 })
	time.Sleep(listDuration*2/5 + stageTick/2)
	seen := in.client.snapshot()
	if seen.items == 0 || len(seen.ends) > 0 {
		in.t.Fatalf("before the fault, the client has seen %+v", seen)
	}
}

// breakCarrier injects a fault, and waits until the client is served steadily again, or is stale.
func (in *streamIncident) breakCarrier(f *streamFault) {
	server := in.carrier.Load()
	if slices.Contains(in.broken, server) {
		in.t.Errorf("no server has taken over from %s", server.name)
		return
	}
	in.broken = append(in.broken, server)
	happened := server.fail(f)
	observed := max(f.observe, minObservation)
	time.Sleep(observed)
	holdsWithin(staleAfter+listDuration-observed, func() bool {
		seen := in.client.snapshot()
		steady := seen.getsSucceed() && time.Since(seen.lastPause) > listDuration
		return steady || seen.stale()
	})
	if !happened() {
		in.t.Errorf("the fault %s has had no effect at %s", f.name, server.name)
	}
}

// judge reports the first verdict that applies during the fault. A known limit excuses STALE and ENDED, but
// neither a lost or repeated item nor a failure to recover.
func (in *streamIncident) judge() {
	seen := in.client.snapshot()
	ended := len(seen.ends) > 0 && !in.mayEnd()
	summary := fmt.Sprintf("the longest pause is %v, with the ends %q", seen.longestPause.Round(stageTick), seen.ends)
	switch {
	case seen.stale() && in.isLimit():
		in.t.Logf("limit: %s", summary)
	case seen.stale():
		in.t.Errorf("STALE: %s", summary)
	case !seen.getsSucceed():
		in.t.Errorf("GETS: gets still fail; %s", summary)
	case ended && (in.isLimit() || in.fault.disruption == endsWatches):
		in.t.Logf("limit: %s", summary)
	case ended:
		in.t.Errorf("ENDED: %s", summary)
	case !holdsWithin(statusLag, func() bool { return in.statusMismatch() == "" }):
		in.t.Errorf("UNTRUE: %s", in.statusMismatch())
	default:
		in.t.Logf("ok: %s", summary)
	}
}

func (in *streamIncident) statusOf(s *streamServer) admin.UpstreamStatus {
	return in.statusAt(in.front, s.apiServer)
}

// statusMismatch describes a difference between kuberelay's status and the servers, or returns "".
func (in *streamIncident) statusMismatch() string {
	for _, server := range in.upstreams {
		u := in.statusOf(server)
		healthy := isHealthy(u) && !u.Draining
		switch {
		case slices.Contains(in.broken, server):
			if healthy && in.fault.inStatus {
				return fmt.Sprintf("the status does not show that %s is broken", u.ID)
			}
		case !healthy:
			return fmt.Sprintf("a working server is %+v", u)
		case !in.passesThrough() && u.Streams != server.streams.Load():
			return fmt.Sprintf("the status shows %d streams at %s, want %d", u.Streams, u.ID, server.streams.Load())
		}
	}
	return ""
}

func holdsWithin(limit time.Duration, condition func() bool) bool {
	deadline := time.Now().Add(limit)
	for !condition() {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(2 * stageTick)
	}
	return true
}
