//go:build slow

package sim

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// credentialPoll is how often a host looks for credentials to fetch in the background.
const credentialPoll = time.Second

// failNextFetch makes the user's credential fail after it has worked, and lets one request find that out.
func (h *fleetHost) failNextFetch() {
	c := h.client(freshConnections)
	c.want(stageWrite, 201)
	h.credential.failFetches()
	c.want(stageWrite, 503)
}

// awaitFetch returns just after a fetch, when the wait for the next one is longest.
func (c *hostCredential) awaitFetch(limit time.Duration) {
	c.fleet.t.Helper()
	before := c.fetches()
	c.fleet.require("the host fetches the credential", limit, func() bool { return c.fetches() > before })
	time.Sleep(stageTravel)
}

// In the long form, the fault lasts an hour.
func TestPromisedAHostRecoversWithoutARequest(t *testing.T) {
	withoutBystander := func(_ *fleetHost, c *config.Configuration) { c.Clients = c.Clients[:1] }
	lasts := time.Duration(testenv.Size(150, 3600)) * time.Second
	for name, c := range map[string]struct {
		plan       fleetPlan
		backoff    time.Duration // the longest
		maxFetches int
	}{
		"a shared plugin":                 {fleetPlan{source: fromPlugin}, time.Minute, testenv.Size(8, 66)},
		"a plugin that probes use too":    {fleetPlan{source: fromPlugin, probesShare: true}, time.Minute, testenv.Size(16, 132)},
		"the only user's plugin":          {fleetPlan{source: fromPlugin, configure: withoutBystander}, 10 * time.Minute, testenv.Size(5, 13)},
		"a shared service account":        {fleetPlan{source: fromTokenRequest}, 10 * time.Second, testenv.Size(19, 364)},
		"the only user's service account": {fleetPlan{source: fromTokenRequest, configure: withoutBystander}, 10 * time.Second, testenv.Size(19, 364)},
	} {
		t.Run(name, func(t *testing.T) {
			c.plan.hosts = 1
			onFleet(t, c.plan, func(f *fleet) {
				h := f.hosts[0]
				h.failNextFetch()
				f.require("the host is unready", credentialPoll, h.unready)
				before := h.credential.fetches()
				time.Sleep(lasts)
				if n := h.credential.fetches() - before; n > c.maxFetches {
					f.t.Errorf("%d fetches in %v, want at most %d", n, lasts, c.maxFetches)
				}
				h.credential.awaitFetch(c.backoff + credentialPoll)
				if h.ready() || h.canServe() {
					f.t.Fatalf("before the repair: ready %t, can serve %t", h.ready(), h.canServe())
				}

				h.credential.repair()
				f.require("the host is ready", c.backoff+credentialPoll, h.ready)
				if !h.canServe() {
					f.t.Error("kuberelay_host_can_serve is still 0")
				}
				h.client(freshConnections).want(stageWrite, 201)
			})
		})
	}
}

// A proxy sends no request to a host that reports a broken credential, so its probes have to cause the fetch.
func TestPromisedProbesRetryAUsersPluginSparingly(t *testing.T) {
	onFleet(t, fleetPlan{hosts: 1, source: fromPlugin, ownCredential: true}, func(f *fleet) {
		h := f.hosts[0]
		p := f.startProxy(h)
		h.failNextFetch()
		f.require("the proxy has the host as DEGRADED", 10*time.Second, func() bool { return p.stateOf(h) == "DEGRADED" })
		before := h.credential.fetches()
		time.Sleep(150 * time.Second)
		if n := h.credential.fetches() - before; n > 5 { // the backoff doubles from 5 s
			f.t.Errorf("the plugin ran %d times in 150 s, want at most 5", n)
		}
		if h.unready() {
			f.t.Error("one user's plugin has made the host unready")
		}
		h.credential.repair()
		f.require("the proxy has the host as READY", 10*time.Minute, p.seesAllReady)
	})
}

func TestPromisedAnIdleHostStaysReadyAndRunsNoPlugin(t *testing.T) {
	onFleet(t, fleetPlan{hosts: 1, source: fromPlugin}, func(f *fleet) {
		h := f.hosts[0]
		c := h.client(freshConnections)
		c.want(stageWrite, 201)
		before := h.credential.fetches()
		for range 18 {
			time.Sleep(fetchedTokenLifetime)
			h.relay().running().Status()
			if h.unready() || !h.canServe() {
				f.t.Fatalf("at %v: ready %t, can serve %t", f.now(), h.ready(), h.canServe())
			}
		}
		if n := h.credential.fetches() - before; n > 0 {
			f.t.Errorf("the idle host ran the plugin %d times", n)
		}
		c.want(stageWrite, 201)
		if h.credential.fetches() == before {
			f.t.Error("this test shows nothing: the token had not expired")
		}
	})
}

func TestPromisedASlowFetchLeavesAHostReady(t *testing.T) {
	const delay = 12 * time.Second
	onFleet(t, fleetPlan{hosts: 1, source: fromTokenRequest}, func(f *fleet) {
		h := f.hosts[0]
		p := f.startProxy(h)
		c := h.client(keptHTTP2)
		c.want(stageWrite, 201)
		h.credential.delayFetches(delay)
		c.timeout = 2 * delay
		result := make(chan fleetResult, 1)
		f.opened.Go(func() { result <- c.call(stageWrite) })
		f.repeatFor(delay, func() {
			if h.unready() || !h.canServe() || !p.seesAllReady() {
				f.t.Fatalf("at %v: ready %t, can serve %t, %s at the proxy", f.now(), h.ready(), h.canServe(), p.stateOf(h))
			}
		})
		if r := <-result; !r.ok() || r.took < delay {
			f.t.Errorf("want a write that waits for the fetch and succeeds, got %v", r)
		}
	})
}

func TestPromisedAnExpiredOnRequestCredentialIsNotReported(t *testing.T) {
	var spare *hostCredential
	plan := fleetPlan{hosts: 1}
	plan.prepare = func(f *fleet) { spare = f.hosts[0].addCredential("spare", fromFile) }
	plan.configure = func(_ *fleetHost, c *config.Configuration) {
		emergency := c.Policies[0]
		emergency.Name = "emergency"
		c.Policies = append(c.Policies, emergency)
		c.Clients[0].Grants = append(c.Clients[0].Grants, config.Grant{
			Cluster: cluster, Credential: spare.name, Policy: emergency.Name, OnRequest: &config.OnRequest{MaxFor: time.Hour},
		})
	}
	onFleet(t, plan, func(f *fleet) {
		h := f.hosts[0]
		p := f.startProxy(h)
		c := p.client()
		spare.expire()
		f.repeatFor(15*time.Second, func() {
			c.want(stageWrite, 201)
			if h.unready() || !p.seesAllReady() {
				f.t.Fatalf("at %v: ready %t, %s at the proxy", f.now(), h.ready(), p.stateOf(h))
			}
		})
		f.postGrants(h.relay(), `{"reason":"to show that the credential has expired"}`)
		h.client(freshConnections).want(stageWrite, 503)
	})
}
