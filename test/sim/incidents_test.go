//go:build slow && !race

package sim

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

var allIncidents = flag.Bool("all-incidents", false, "for the tables of incidents: run every cell, instead of a sample")

// incidentCell breaks some of three API servers in one way, under one kind of traffic.
type incidentCell struct {
	fault               incident.Fault
	broken              int
	when, verb, command string
	policy              balancer.Policy
}

func TestIncidents(t *testing.T) {
	var variants []incidentCell
	for _, when := range []string{"start", "later"} {
		for _, verb := range incident.Verbs {
			for _, policy := range balancer.Policies() {
				for _, command := range []string{"proxy", "serve"} {
					variants = append(variants, incidentCell{when: when, verb: verb, command: command, policy: policy})
				}
			}
		}
	}
	sample := 0
	for row, fault := range slices.Concat(incident.Common, incident.Rare) {
		for broken := 1; broken <= 3; broken++ {
			sample = (sample + 27) % len(variants) // a step that changes all four dimensions
			for i, c := range variants {
				if c.fault, c.broken = fault, broken; *allIncidents || i == sample && broken == []int{1, 2, 1, 3}[row%4] {
					t.Run(fmt.Sprintf("%s/%d/%s/%s/%s/%s", fault.Name, broken, c.when, c.verb, c.policy, c.command), c.run)
				}
			}
		}
	}
}

func (c incidentCell) run(t *testing.T) {
	t.Parallel()
	plan := stagePlan{servers: 3, proxy: c.command == "proxy", policy: c.policy}
	if !plan.proxy {
		plan.hosts = 1
	}
	if c.when == "start" {
		plan.before = func(s *stage) { s.inject(&c.fault, s.servers[:c.broken]...) }
	}
	onStage(t, plan, func(s *stage) {
		servers, client := s.servers, s.incidentClient(c.verb)
		if c.when == "later" {
			s.wantHealthy(servers...)
			servers = s.usedFirst()
			s.inject(&c.fault, servers[:c.broken]...)
		}
		c.checkOutage(s, client, servers[:c.broken], servers[c.broken:])
		c.checkRecovery(s, client, servers[:c.broken])
		if n := incident.RepeatedWrites(&servers[0].injector, &servers[1].injector, &servers[2].injector); n > 0 {
			s.t.Errorf("%d writes arrived twice", n)
		}
	})
}

// checkOutage checks the 30 s that follow the first 15 s of the fault.
func (c incidentCell) checkOutage(s *stage, client *incident.Client, broken, working []*apiServer) {
	// The limits under "Test reads and steering" in docs/known-limits.md.
	mayStay := c.broken == 3 || c.broken == 2 && c.fault.Overload
	mayFail := 0
	if c.fault.Extent == incident.Resource && c.verb == "create" && c.policy != balancer.PolicySticky {
		mayFail = c.broken // the write that tries a server again
	}
	defer client.Run(s.ctx, 15*time.Second)()
	failed := 0
	for range 6 {
		failed += client.Run(s.ctx, 5*time.Second)()
		s.wantHealthy(working...)
		if u := s.statusAt(s.front, broken[0]); !mayStay && c.fault.Extent != incident.Resource && u.State == "READY" && u.Breaker == "closed" {
			s.t.Errorf("at %v, the status does not show that %s is broken", s.now(), u.ID)
		}
	}
	if !mayStay && failed > mayFail {
		s.t.Errorf("%d of 120 requests failed", failed)
	}
	injected := func() (n int64) {
		for _, server := range broken {
			n += server.injector.Injected.Load()
		}
		return n
	}
	before := injected()
	if before == 0 && c.fault.Extent != incident.Connections && (c.when == "later" || c.policy != balancer.PolicySticky) {
		s.t.Error("the fault has affected no request")
	}
	if c.broken == 3 && c.fault.Extent >= incident.API {
		if client.Try(s.ctx); injected() == before {
			s.t.Error("servers that fail alike are no longer used")
		}
		for _, server := range broken {
			if u := s.statusAt(s.front, server); u.Failing != nil || s.failedTest(server) {
				s.t.Errorf("a server that is no worse than the others is blamed: %+v", u)
			}
		}
	}
}

// checkRecovery repairs the servers, which have to be in use again within 90 s.
func (c incidentCell) checkRecovery(s *stage, client *incident.Client, broken []*apiServer) {
	s.inject(nil, broken...)
	missing := func(server *apiServer) bool {
		u := s.statusAt(s.front, server)
		if c.policy == balancer.PolicySticky { // the client does not come back, so only a test read can end a mark
			return u.State != "READY" || u.Breaker != "closed" || u.Failing != nil && c.fault.Extent != incident.Resource
		}
		return !isHealthy(u) || server.injector.Served.Load() < 5
	}
	for repaired := time.Now(); slices.ContainsFunc(broken, missing); client.Run(s.ctx, time.Second)() {
		if server := broken[slices.IndexFunc(broken, missing)]; time.Since(repaired) > 90*time.Second {
			s.t.Fatalf("a repaired server has served %d requests, and is %+v", server.injector.Served.Load(), s.statusAt(s.front, server))
		}
	}
	if failed := client.Run(s.ctx, 2*time.Second)(); failed > 0 {
		s.t.Errorf("%d requests failed after the recovery", failed)
	}
}
