//go:build slow

package sim

import (
	"testing"
	"time"
)

const (
	// closeDelay is how long a host has to be unready beside a ready peer before it closes connections. A
	// load balancer has noticed by then.
	closeDelay = 6 * time.Second
	// closeLimit adds time for gossip, the host's polling and the client's next request.
	closeLimit = closeDelay + 4*time.Second
)

// forKeptConnections runs a test for each protocol, with a client that is connected to the first of two hosts.
func forKeptConnections(t *testing.T, p fleetPlan, test func(f *fleet, c *fleetClient)) {
	p.hosts = 2
	for _, use := range []connectionUse{keptHTTP1, keptHTTP2} {
		t.Run(string(use), func(t *testing.T) {
			onFleet(t, p, func(f *fleet) {
				c := f.hosts[0].client(use)
				c.want(stageWrite, 201)
				test(f, c)
			})
		})
	}
}

// makeUnready returns when the host has noticed that the cluster rejects its shared credential.
func (h *fleetHost) makeUnready() {
	h.fleet.t.Helper()
	h.shared.reject()
	h.write(fleetBystander)
	h.fleet.require("the host is unready", 5*time.Second, h.unready)
}

// wantErrorResponse ends the test unless a write gets a 5xx response. A connection error is not graceful.
func (c *fleetClient) wantErrorResponse() {
	c.fleet.t.Helper()
	if r := c.call(stageWrite); r.code < 500 {
		c.fleet.t.Fatalf("want an error response, got %v", r)
	}
}

func (c *fleetClient) wantFirstConnection() {
	c.fleet.t.Helper()
	if n := c.dials.Load(); n != 1 {
		c.fleet.t.Fatalf("at %v, the client has opened %d connections, want 1", c.fleet.now(), n)
	}
}

// wantReconnect sends failing writes until the client has to open a connection.
func (c *fleetClient) wantReconnect(limit time.Duration) {
	c.fleet.t.Helper()
	c.fleet.require("the host closes the connection", limit, func() bool {
		c.wantErrorResponse()
		return c.dials.Load() > 1
	})
}

func TestPromisedAnUnreadyHostClosesConnectionsAfterADelay(t *testing.T) {
	forKeptConnections(t, fleetPlan{}, func(f *fleet, c *fleetClient) {
		f.hosts[0].makeUnready()
		f.repeatFor(closeDelay, c.wantErrorResponse)
		c.wantFirstConnection()
		c.wantReconnect(closeLimit - closeDelay)
	})
}

func TestPromisedConnectionsStayUntilAPeerIsReady(t *testing.T) {
	forKeptConnections(t, fleetPlan{}, func(f *fleet, c *fleetClient) {
		peer := f.hosts[1]
		peer.makeUnready()
		f.hosts[0].makeUnready()
		f.repeatFor(2*closeLimit, c.wantErrorResponse)
		c.wantFirstConnection()

		peer.shared.repair()
		f.require("the peer is ready", time.Minute, peer.ready)
		f.repeatFor(closeDelay, c.wantErrorResponse)
		c.wantFirstConnection()
		c.wantReconnect(closeLimit - closeDelay)
	})
}

func TestPromisedAnIdleConnectionStaysUntilARequestFails(t *testing.T) {
	forKeptConnections(t, fleetPlan{}, func(f *fleet, c *fleetClient) {
		f.hosts[0].makeUnready()
		time.Sleep(2 * closeLimit)
		c.wantErrorResponse()
		c.wantFirstConnection()
		time.Sleep(stageTravel)
		c.wantReconnect(0)
	})
}

func TestPromisedSuccessfulRequestsKeepTheirConnection(t *testing.T) {
	drained := fleetPlan{prepare: func(f *fleet) { f.hosts[0].drainAtStart() }}
	forKeptConnections(t, drained, func(f *fleet, c *fleetClient) {
		f.require("the host is unready", 0, f.hosts[0].unready)
		f.require("its peer is ready", 0, f.hosts[1].ready)
		f.repeatFor(closeLimit, func() { c.want(stageWrite, 201) })
		c.wantFirstConnection()
	})
}

func TestPromisedOneUsersCredentialClosesNoConnection(t *testing.T) {
	forKeptConnections(t, fleetPlan{ownCredential: true}, func(f *fleet, c *fleetClient) {
		f.hosts[0].credential.expire()
		f.repeatFor(closeLimit, c.wantErrorResponse)
		c.wantFirstConnection()
	})
}

func TestPromisedALoopbackListenerClosesNoConnection(t *testing.T) {
	onFleet(t, fleetPlan{hosts: 2}, func(f *fleet) {
		h := f.hosts[0]
		h.makeUnready()
		h.client(keptHTTP1).wantReconnect(closeLimit)
		local := f.loopbackClient(h.relay())
		f.repeatFor(3*time.Second, local.wantErrorResponse)
		local.wantFirstConnection()
	})
}

func TestPromisedAProxyKeepsItsConnections(t *testing.T) {
	onFleet(t, fleetPlan{hosts: 2}, func(f *fleet) {
		h := f.hosts[0]
		p := f.startProxy(h)
		f.part(p.name(), f.hosts[1].name) // so that its requests keep going to the unready host
		c := p.client()
		c.want(stageWrite, 201)
		h.makeUnready()
		c.wantErrorResponse()
		h.client(keptHTTP2).wantReconnect(closeLimit)
		before := f.proxyConnections.Load()
		for range 10 {
			c.wantErrorResponse()
			time.Sleep(stageTick)
		}
		if n := f.proxyConnections.Load() - before; n > 1 { // a probe sometimes opens one
			f.t.Errorf("the proxy has opened %d connections for 10 failed writes", n)
		}
	})
}

func TestPromisedStreamsOutlastTheClosingOfConnections(t *testing.T) {
	onFleet(t, fleetPlan{hosts: 2}, func(f *fleet) {
		h := f.hosts[0]
		c := h.client(keptHTTP2)
		watchFlows := c.follow(stageWatch)
		execFlows := h.client(keptHTTP1).follow(stageExec)
		c.want(stageWrite, 201)
		c.wantFirstConnection()
		h.makeUnready()
		c.wantReconnect(closeLimit)
		time.Sleep(40 * time.Second)
		if !watchFlows() {
			f.t.Error("the watch has stopped")
		}
		if !execFlows() {
			f.t.Error("the exec session has stopped")
		}
	})
}
