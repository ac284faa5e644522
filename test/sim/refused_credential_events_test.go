//go:build slow && !race

package sim

import (
	"fmt"
	"time"
)

// refusalEvent is a column of TestRefusedCredentialChangesNoResult.
type refusalEvent struct {
	name string
	play func(c *refusalCell)
}

var refusalEvents = []refusalEvent{
	{"a server dies", func(c *refusalCell) {
		server := c.servers[0]
		c.step("it dies", func() { c.net.crash(server.host, true) })
		c.step("it returns", func() { c.cluster.startServer(server) })
	}},
	{"the servers restart in turn", func(c *refusalCell) {
		for _, server := range c.servers {
			c.step(server.name+" restarts", func() {
				c.net.crash(server.host, true)
				time.Sleep(5 * time.Second)
				c.cluster.startServer(server)
			})
		}
	}},
	{"the hosts restart in turn", (*refusalCell).restartHosts},
	{"a host dies", func(c *refusalCell) { c.killHost() }},
	{"a host is drained", func(c *refusalCell) {
		drained := c.hosts[1]
		c.step("it starts drained", func() {
			drained.relay().stop(false)
			drained.drainAtStart()
			drained.start()
		})
		c.step("the other host stops", func() { c.hosts[0].relay().stop(false) })
		c.step("the other host returns", c.hosts[0].start)
		for _, traffic := range c.traffic {
			if traffic.request != stageWatch && traffic.uses(drained) { // open streams stay
				c.t.Errorf("%s go to the drained host", traffic.name)
			}
		}
	}},
	{"a new proxy starts", func(c *refusalCell) {
		c.step("it starts", func() { c.addProxy("the new proxy") })
		c.killHost()
	}},
	{"a new proxy starts after the hosts", func(c *refusalCell) {
		c.restartHosts()
		c.step("it starts", func() { c.addProxy("the new proxy") })
		c.killHost()
	}},
	{"the credential is replaced", func(c *refusalCell) {
		c.restartHosts()
		for _, h := range c.hosts {
			c.step(h.name+" gets it", c.cluster.probeCredentials[h.n].repair)
		}
		c.step("the next retry", func() { time.Sleep(30 * time.Second) })
		for _, h := range c.hosts {
			if h.reportsRefusal() {
				c.t.Errorf("%s still reports a refusal", h.name)
			}
		}
	}},
}

func (c *refusalCell) restartHosts() {
	for _, h := range c.hosts {
		c.step(fmt.Sprintf("%s restarts", h.name), func() {
			h.relay().stop(false)
			h.start()
		})
	}
}

// killHost kills the host that the proxies' kubeconfig names.
func (c *refusalCell) killHost() { c.step("a host dies", c.hosts[0].relay().kill) }
