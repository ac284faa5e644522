//go:build slow && !race

package sim

import (
	"fmt"
	"slices"
	"strings"
)

// report prints a cell. A verdict in capitals fails the test.
func (in *hostIncident) report(verdict, cell, details string) {
	in.t.Helper()
	in.t.Logf("%s %s: %s", verdict, cell, details)
	if verdict == strings.ToUpper(verdict) {
		in.t.Fail()
	}
}

// judgeClient passes a client if 95% of its requests or events are good once it had to leave the host.
func (in *hostIncident) judgeClient(c *hostTraffic) {
	from := in.since + hostLeaveLimit
	if c.proxy == nil || in.when == "start" { // a new proxy's first request may begin the fetch that hangs
		from += in.fault.unnoticed
	}
	if c.proxy == nil && c.request == stageWatch {
		from += in.fault.unnoticed // without a timeout of its own, its retry waits for a second fetch
	}
	due, good, lastBad := c.tally(from, from+hostJudgedTime)
	ends, gaps := c.interruptions()
	repeated := slices.ContainsFunc(c.between(0, in.now()), func(r fleetResult) bool { return in.api.arrivals(r.writeID) > 1 })
	verdict := "ok"
	switch {
	case repeated:
		verdict = "TWICE"
	case gaps > 0:
		verdict = "GAP"
	case in.isLimit(c):
		verdict = "limit"
	case in.fault.damage == userRevoked:
		if good > 0 {
			verdict = "BYPASS"
		}
	case good*100 < due*95:
		verdict = "STAYS"
	case ends > 0 && c.proxy != nil && !in.fault.damage.isDeliberate():
		verdict = "ENDS"
	}
	in.report(verdict, c.name, fmt.Sprintf("%d of %d are good %s", good, due, lastBad))
}

// isLimit reports whether the client may stay at the broken host: see "When a host cannot serve" in docs/hosts.md,
// and "Several hosts" in docs/known-limits.md.
func (in *hostIncident) isLimit(c *hostTraffic) bool {
	if c.proxy != nil {
		// Nothing shows the proxy which cluster its kubeconfig means.
		return in.fault.name == "first-lacks-grant" && in.when == "start"
	}
	damage := in.fault.damage
	if damage == routeLost {
		// The host holds a watch while it tries to reach a server.
		return c.request == stageWatch
	}
	// A host that serves anybody stays ready.
	return damage.servesBystander() && !damage.servesUser()
}

// judgeTruth compares what is reported about the broken host with what requests get there. It reads
// the reports first, because the requests could correct them.
func (in *hostIncident) judgeTruth() {
	h := in.broken
	damage := in.fault.damage
	ready := h.ready()
	canServe := h.canServe()
	var states []string
	for _, c := range in.traffic {
		if c.proxy != nil {
			states = append(states, c.proxy.stateOf(h))
		}
	}
	in.requireDamage()
	failsUser := !damage.servesUser() && !damage.isDeliberate()
	verdict := "ok"
	switch {
	case slices.ContainsFunc(in.hosts[1:], func(peer *fleetHost) bool { return !peer.canServe() }):
		verdict = "SPREADS"
	case ready != damage.servesBystander(),
		canServe != (damage != sharedCredentialLost), // this metric ignores the API servers' health
		failsUser && slices.Contains(states, "READY"):
		verdict = "UNTRUE"
	}
	in.report(verdict, "truth", fmt.Sprintf("ready %t, can serve %t, at the proxies %q", ready, canServe, states))
}

// requireDamage ends the test unless the fault has its intended effect.
func (in *hostIncident) requireDamage() {
	damage := in.fault.damage
	if r := in.broken.write(fleetUser); r.ok() != damage.servesUser() {
		in.t.Fatalf("at the broken host, the user got %v", r)
	}
	if r := in.broken.write(fleetBystander); r.ok() != damage.servesBystander() {
		in.t.Fatalf("at the broken host, the bystander got %v", r)
	}
	if damage == routeRelayed && in.broken.firewall.hits.Load() == 0 {
		in.t.Fatal("the firewall has blocked nothing")
	}
}

func (in *hostIncident) judgeReturn() {
	repaired := in.now()
	if in.reaches(hostReturnLimit, func() bool { return in.awaitedAfterRepair() == "" }) {
		in.report("ok", "return", fmt.Sprint("after ", in.now()-repaired))
	} else {
		in.report("NO-RETURN", "return", in.awaitedAfterRepair())
	}
}

// awaitedAfterRepair returns what still keeps the repaired host from being fully in use, or "".
func (in *hostIncident) awaitedAfterRepair() string {
	h := in.broken
	if h.unready() {
		return "the host is not ready"
	}
	for _, c := range in.traffic {
		switch {
		case c.proxy != nil && c.proxy.stateOf(h) != "READY":
			return c.name + " has the host as " + c.proxy.stateOf(h)
		case c.transport.DisableKeepAlives && !c.uses(h):
			return c.name + " does not use the host"
		case !slices.ContainsFunc(in.hosts, c.uses):
			return c.name + " is not served"
		}
	}
	if !h.canServe() {
		return "kuberelay_host_can_serve is 0"
	}
	return ""
}
