//go:build slow && !race

package sim

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

// refusalSamples are the cells that run without -all-incidents.
var refusalSamples = []string{
	"a server for each host/the hosts restart in turn",
	"a hidden UID/a host is drained",
	"a name with two addresses/the servers restart in turn",
	"a host that relays/the hosts restart in turn",
}

// TestRefusedCredentialChangesNoResult checks "When kuberelay's own credential fails" in docs/failover.md.
// Each cell runs twice: once the cluster accepts the credential of the hosts' health checks, and once it refuses it.
// After each step of the event, the clients must have got the same results.
func TestRefusedCredentialChangesNoResult(t *testing.T) {
	for _, layout := range refusalLayouts() {
		for _, event := range refusalEvents {
			name := layout.name + "/" + event.name
			if !*allIncidents && !slices.Contains(refusalSamples, name) {
				continue
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				accepted := playRefusal(t, layout, event, false)
				refused := playRefusal(t, layout, event, true)
				for i, got := range refused {
					if !got.matches(accepted[i]) {
						t.Errorf("with a refused credential: %+v\nwith a working one: %+v", got, accepted[i])
					}
				}
			})
		}
	}
}

const (
	// refusalStep is how long each step of an event lasts.
	refusalStep = 15 * time.Second
	// refusalJudged is the end of a step, during which clients must have settled.
	refusalJudged = 4 * time.Second
)

// refusalCell is one run of a cell. It has two hosts, a user's proxy, and a load balancer in front of the hosts.
type refusalCell struct {
	*fleet
	cluster  *refusalCluster
	balancer *hostBalancer
	traffic  []*hostTraffic
	results  []refusalResult
}

// playRefusal returns what the clients have got in each step.
func playRefusal(t *testing.T, layout refusalLayout, event refusalEvent, refuse bool) (results []refusalResult) {
	t.Helper()
	c := &refusalCluster{layout: layout}
	withFleet(t, c.plan(), func(f *fleet) {
		cell := &refusalCell{fleet: f, cluster: c, balancer: f.startBalancer()}
		cell.addTraffic("the balancer's writes", cell.balancer.client(freshConnections), stageWrite)
		cell.addProxy("the proxy")
		cell.step("the start", func() {
			if layout.needsPeer {
				f.hosts[0].firewall.block(firewallRule{ports: []int{6443}})
			}
		})
		cell.step("the refusal", func() {
			if refuse {
				c.refuseProbes()
			}
		})
		for _, h := range f.hosts {
			if h.reportsRefusal() != refuse {
				f.t.Fatalf("%s reports a refusal: %t, want %t", h.name, !refuse, refuse)
			}
		}
		event.play(cell)
		cell.requireServed()
		results = cell.results
	})
	return results
}

func (c *refusalCell) addTraffic(name string, client *fleetClient, q stageRequest) {
	traffic := &hostTraffic{fleetClient: client, name: name, request: q}
	c.traffic = append(c.traffic, traffic)
	c.opened.Go(traffic.run)
}

// addProxy starts a proxy whose kubeconfig names only the first host.
func (c *refusalCell) addProxy(name string) {
	p := c.startProxy(c.hosts[0])
	c.addTraffic(name+"'s reads", p.client(), stageObject)
	c.addTraffic(name+"'s writes", p.client(), stageWrite)
	c.addTraffic(name+"'s watch", p.client(), stageWatch)
}

// step does something, lets time pass, and records each client's results.
func (c *refusalCell) step(name string, do func()) {
	began := c.now()
	do()
	time.Sleep(refusalStep)
	for _, traffic := range c.traffic {
		c.results = append(c.results, c.resultOf(traffic, name, began))
	}
}

// refusalResult is what one client has got in one step.
type refusalResult struct {
	of        string
	settled   bool // it is served at the end of the step
	failed    int  // requests
	forbidden int  // those of them with 403, which clients do not retry
}

// matches allows for the requests that meet a fault before the next probe does, which depends on jitter.
func (r refusalResult) matches(accepted refusalResult) bool {
	tolerance := int(balancerInterval / fleetPace)
	if accepted.failed <= 1 { // there was no outage
		tolerance = 1
	}
	return r.settled == accepted.settled && r.failed <= accepted.failed+tolerance && r.forbidden <= accepted.forbidden+2
}

func (c *refusalCell) resultOf(traffic *hostTraffic, step string, since time.Duration) refusalResult {
	result := refusalResult{of: step + ": " + traffic.name, settled: c.isServed(traffic)}
	for _, r := range traffic.between(since, c.now()) {
		if !r.ok() {
			result.failed++
		}
		if r.code == http.StatusForbidden {
			result.forbidden++
		}
	}
	return result
}

// isServed reports whether all of a client's latest requests or events have succeeded.
func (c *refusalCell) isServed(traffic *hostTraffic) bool {
	due, good, _ := traffic.tally(c.now()-refusalJudged, c.now()-time.Second)
	return good >= due-1
}

// requireServed keeps two runs from passing because both serve nobody.
func (c *refusalCell) requireServed() {
	for _, traffic := range c.traffic {
		if !c.isServed(traffic) {
			_, _, last := traffic.tally(0, c.now())
			c.t.Errorf("in the end, %s fail: %s", traffic.name, last)
		}
	}
}

// reportsRefusal reports whether some server is MISCONFIGURED in the host's status.
func (h *fleetHost) reportsRefusal() bool {
	upstreams := h.relay().running().Status().Clusters[0].Upstreams
	return slices.ContainsFunc(upstreams, func(u admin.UpstreamStatus) bool { return u.State == "MISCONFIGURED" })
}
