//go:build slow && !race

package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

// The ways in which a long incident ends.
const (
	endRepaired   = "repaired"
	endRestarted  = "restarted"
	endOthersFail = "others-fail" // 5 s after the repair, the other servers lose etcd for two minutes
)

// aftermath is how long a cell of at least an hour goes on after its ending.
const aftermath = 15 * time.Minute

// longCell breaks the first of three API servers for a long time, under light traffic.
type longCell struct {
	fault   incident.Fault
	lasts   time.Duration
	ending  string
	command string // a key of longPlans
}

var longPlans = map[string]stagePlan{
	"proxy":           {servers: 3, proxy: true},
	"monitored-proxy": {servers: 3, proxy: true, monitored: true},
	"serve":           {servers: 3, hosts: 1, moreClients: 11},
}

// longCounts is what a long incident has cost.
type longCounts struct {
	failed, endedStreams, openings int
	missedFault, missedRepair      int // minutes in which the metrics were wrong
}

func TestLongIncidents(t *testing.T) {
	endings := []string{endRepaired, endRestarted, endOthersFail}
	faults := slices.Concat(incident.Common, incident.Rare, []incident.Fault{incident.LostWebhook, incident.MissingKey})
	cells := []longCell{
		{incident.MissingKey, 4 * time.Hour, endRestarted, "serve"},
		{incident.LostWebhook, time.Hour, endRepaired, "serve"},
	}
	for row, fault := range faults {
		for column, command := range []string{"serve", "proxy", "monitored-proxy"} {
			cells = append(cells, longCell{fault, time.Hour, endings[(row+column)%len(endings)], command})
		}
	}
	sample := []string{"500/proxy/1h", "lost-webhook/proxy/1h", "missing-key/serve/1h"}
	for _, c := range cells {
		name := fmt.Sprintf("%s/%s/%.0fh", c.fault.Name, c.command, c.lasts.Hours())
		if *allIncidents {
			t.Run(name+"/"+c.ending, c.run)
		} else if slices.Contains(sample, name) {
			c.lasts = 12 * time.Minute // for one return to the server
			t.Run(c.fault.Name+"/"+c.command, c.run)
		}
	}
}

func (c longCell) run(t *testing.T) {
	t.Parallel()
	onStage(t, longPlans[c.command], func(s *stage) {
		broken := s.servers[0]
		traffic := s.startLightTraffic()
		time.Sleep(90 * time.Second)
		if !s.metricsShowHealthy(broken) {
			s.t.Fatal("the metrics show a fault before there is one")
		}

		var got longCounts
		s.inject(&c.fault, broken)
		got.missedFault = s.minutesInWhich(c.lasts, func() bool { return s.metricsShowHealthy(broken) })
		if broken.injector.Injected.Load() == 0 && s.stateAt(s.front, broken) != "DOWN" {
			s.t.Error("the fault has had no effect")
		}
		s.wantHealthy(s.servers[1:]...)

		c.end(s)
		got.missedRepair = s.minutesInWhich(min(aftermath, c.lasts/4), func() bool { return !s.metricsShowHealthy(broken) })
		got.failed = int(traffic.failed.Load())
		got.endedStreams = int(traffic.endedStreams.Load())
		got.openings = len(s.openings(broken))
		if c.command == "proxy" { // it serves no metrics
			got.missedFault = 0
			got.missedRepair = 0
		}
		s.t.Logf("%s: %+v", s.t.Name(), got)
		if most := c.bounds(); got.exceeds(most) {
			s.t.Errorf("want at most %+v", most)
		}
	})
}

func (c longCell) end(s *stage) {
	s.inject(nil, s.servers[0])
	switch c.ending {
	case endRestarted:
		s.net.crash(s.servers[0].host, true)
		time.Sleep(time.Minute)
		s.net.crash(s.servers[0].host, false)
	case endOthersFail:
		time.Sleep(5 * time.Second)
		s.setEtcdLoss(probesFail, s.servers[1:]...)
		time.Sleep(2 * time.Minute)
		s.setEtcdLoss(hasEtcd, s.servers[1:]...)
	}
}

// bounds leaves room for a request that arrives just before a test ends, or just after a client's return.
func (c longCell) bounds() longCounts {
	minutes := int(c.lasts.Minutes())
	switch c.fault.Extent {
	case incident.Connections, incident.Everything: // the health checks find it
		return longCounts{failed: 1, openings: 1}
	case incident.API: // a test read finds it, and the repair
		return longCounts{failed: 8, openings: 1, missedRepair: 1}
	}
	// Only the clients' errors show the other faults, each time that they return to the server.
	var most longCounts
	if c.command == "serve" {
		most.missedFault = 3
		if c.fault.Extent == incident.Writes { // three clients have to write
			most.missedFault = 12
		}
		if c.fault.Extent != incident.SomeSecrets {
			most.failed = 11
		}
		if c.ending != endRestarted { // nothing shows the repair
			most.missedRepair = int(aftermath.Minutes())
		}
		return most
	}
	most.missedRepair = 10
	most.missedFault = 2 * minutes / 5 // five reads take five minutes
	switch c.fault.Extent {
	case incident.Writes:
		most.failed = 1 + minutes/10
		most.missedFault = minutes // one client's writes mark no server
	case incident.Resource: // an error that the write may have caused delays no fail-back
		most.failed = 2 * minutes / 5
	}
	return most
}

func (n longCounts) exceeds(most longCounts) bool {
	return n.failed > most.failed || n.endedStreams > most.endedStreams || n.openings > most.openings ||
		n.missedFault > most.missedFault || n.missedRepair > most.missedRepair
}

// minutesInWhich checks a condition at the end of each minute of a period, and returns how often it held.
func (s *stage) minutesInWhich(period time.Duration, holds func() bool) (minutes int) {
	for range period / time.Minute {
		time.Sleep(time.Minute)
		if holds() {
			minutes++
		}
	}
	return minutes
}
