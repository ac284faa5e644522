//go:build slow && !race

package sim

import (
	"slices"
	"testing"
	"time"
)

// hostIncidentSample is the row that runs without -all-incidents.
const hostIncidentSample = "shared-token-expired/later"

// TestHostIncidents breaks the first of three hosts. With "start", the clients start after the fault. With
// "later", they are using that host when it breaks. The cells of a row are its clients, "truth" and
// "return". With -v, it prints the verdict of each.
func TestHostIncidents(t *testing.T) {
	for _, fault := range hostFaults() {
		plan := fleetPlan{
			servers: 3, relaying: true,
			source: fault.source, ownCredential: fault.damage == ownCredentialLost, probesShare: true,
		}
		for _, when := range []string{"start", "later"} {
			name := fault.name + "/" + when
			if !*allIncidents && name != hostIncidentSample {
				continue
			}
			t.Run(name, func(t *testing.T) {
				onFleet(t, plan, func(f *fleet) {
					in := &hostIncident{fleet: f, fault: fault, when: when, broken: f.hosts[0], balancer: f.startBalancer()}
					in.play()
				})
			})
		}
	}
}

const (
	hostLeaveLimit  = 15 * time.Second // for clients to leave the broken host
	hostJudgedTime  = 30 * time.Second // follows that
	hostReturnLimit = 90 * time.Second // for the repaired host to be used again
)

// hostIncident is one row of the table.
type hostIncident struct {
	*fleet
	fault    hostFault
	when     string
	broken   *fleetHost
	balancer *hostBalancer
	traffic  []*hostTraffic
	since    time.Duration // when the clients met the fault
}

func (in *hostIncident) play() {
	in.broken.client(freshConnections).want(stageWrite, 201)
	if in.when == "start" {
		in.fault.begin(in.broken)
		time.Sleep(8 * time.Second)
		in.startTraffic()
	} else {
		in.startTrafficAtFirstHost()
		in.fault.begin(in.broken)
	}
	in.since = in.now()
	peerUnready := in.reaches(2*in.fault.unnoticed+hostLeaveLimit+hostJudgedTime, func() bool {
		return slices.ContainsFunc(in.hosts[1:], (*fleetHost).unready)
	})
	if peerUnready {
		in.t.Fatalf("SPREADS truth: at %v, another host is not ready", in.now())
	}
	in.judgeTruth()
	time.Sleep(2 * time.Second) // for the last responses
	in.fault.repair(in.broken)
	in.judgeReturn()
	for _, c := range in.traffic {
		in.judgeClient(c)
	}
}

// startTraffic starts the clients. They share no proxy, so that none profits from another's failures.
func (in *hostIncident) startTraffic() {
	proxied := func(name string, q stageRequest) *hostTraffic {
		p := in.startProxy(in.hosts[in.fault.server], in.hosts...)
		return &hostTraffic{fleetClient: p.client(), name: name, request: q, proxy: p}
	}
	balanced := func(name string, q stageRequest, use connectionUse) *hostTraffic {
		return &hostTraffic{fleetClient: in.balancer.client(use), name: name, request: q}
	}
	in.traffic = []*hostTraffic{
		proxied("proxy-read", stageObject),
		proxied("proxy-write", stageWrite),
		proxied("proxy-watch", stageWatch),
		balanced("balancer-fresh", stageWrite, freshConnections),
		balanced("balancer-http2", stageWrite, keptHTTP2),
		balanced("balancer-http1", stageWrite, keptHTTP1),
		balanced("balancer-watch", stageWatch, keptHTTP2),
	}
	for _, c := range in.traffic {
		in.opened.Go(c.run)
	}
}

// startTrafficAtFirstHost makes the other hosts refuse connections until all clients use the first.
func (in *hostIncident) startTrafficAtFirstHost() {
	in.refuseClientsAtPeers(true)
	in.startTraffic()
	in.requireClientsAtFirstHost()
	in.refuseClientsAtPeers(false)
	for _, c := range in.traffic {
		if c.proxy != nil {
			in.require(c.name+" sees all hosts", time.Minute, c.proxy.seesAllReady)
		}
	}
	time.Sleep(3 * time.Second)
	in.requireClientsAtFirstHost()
}

func (in *hostIncident) requireClientsAtFirstHost() {
	for _, c := range in.traffic {
		in.require(c.name+" uses the first host", 20*time.Second, func() bool { return c.uses(in.broken) })
	}
}

func (in *hostIncident) refuseClientsAtPeers(refuse bool) {
	for _, peer := range in.relays[1:] {
		for _, listener := range peer.listeners {
			if listener.address.Port == servicePort {
				in.net.crash(listener, refuse)
			}
		}
	}
}
