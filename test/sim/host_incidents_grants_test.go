//go:build slow

package sim

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// proxySettles is enough time for a proxy's probes to notice any change of a host.
const proxySettles = 15 * time.Second

// wantForbidden ends the test unless each kind of request gets 403 at once.
func (c *fleetClient) wantForbidden() {
	c.fleet.t.Helper()
	for _, q := range []stageRequest{stageWrite, stageObject, stageWatch, stageExec} {
		c.want(q, 403)
	}
}

func TestPromisedAFirstHostWithoutTheGrantRefusesUntilItIsDown(t *testing.T) {
	for name, drained := range map[string]bool{"in use": false, "drained": true} {
		t.Run(name, func(t *testing.T) {
			prepare := func(f *fleet) {
				f.hosts[0].lacksGrant.Store(true)
				if drained {
					f.hosts[0].drainAtStart()
				}
			}
			onFleet(t, fleetPlan{prepare: prepare}, func(f *fleet) {
				first := f.hosts[0]
				if first.drained() != drained {
					f.t.Fatalf("the first host is not %s", name)
				}
				p := f.startProxy(first, f.hosts...)
				c := p.client()
				f.repeatFor(proxySettles, func() {
					c.want(stageObject, 403)
					c.want(stageWrite, 403)
					for _, other := range f.hosts[1:] {
						if p.stateOf(other) == "MISCONFIGURED" {
							f.t.Fatalf("at %v, the proxy blames %s", f.now(), other.name)
						}
					}
				})

				first.relay().stop(false)
				f.require("a listed host serves", proxySettles, c.canWrite)
				c.want(stageObject, 200)
				c.want(stageWatch, 200)
			})
		})
	}
}

// serveTwoClusters gives each of two hosts an API server of its own. The second host calls its cluster lab.
func serveTwoClusters(h *fleetHost, c *config.Configuration) {
	c.Clusters[0].Servers = nil
	if h.n == 0 {
		return
	}
	const name = "lab"
	c.Clusters[0].Name = name
	editKubeconfig(&c.Clusters[0].Connection, func(k *rest.Config) { k.Host = h.fleet.api.foreign.url() })
	for i := range c.Listeners {
		c.Listeners[i].Cluster = name
	}
	for i := range c.Clients {
		c.Clients[i].Grants[0].Cluster = name
	}
}

func TestPromisedALearnedHostOfAnotherClusterGetsNoWrite(t *testing.T) {
	plan := fleetPlan{hosts: 2, servers: 2, configure: serveTwoClusters}
	plan.prepare = func(f *fleet) {
		f.hosts[0].lacksGrant.Store(true)
		f.api.foreign = f.servers[1]
	}
	onFleet(t, plan, func(f *fleet) {
		first := f.hosts[0]
		foreign := f.hosts[1]
		first.client(freshConnections).want(stageWrite, 403)
		foreign.client(freshConnections).want(stageWrite, 201)
		direct := f.api.foreignWrites.Swap(0)
		list := first.client(freshConnections).call(stageRequest{method: "GET", target: hosts.Path})
		if direct != 1 || !strings.Contains(list.text, foreign.relay().advertiseURL()) {
			f.t.Fatalf("this test shows nothing: %d writes in the other cluster, and the list of hosts is %v", direct, list)
		}

		p := f.startProxy(first)
		check := func(when string) {
			c := p.client()
			f.repeatFor(2*proxySettles, func() { c.call(stageWrite) })
			strays := f.api.foreignWrites.Swap(0)
			if strays > 0 {
				f.t.Errorf("%s, %d writes have reached the other cluster", when, strays)
			}
			f.t.Logf("%s, the learned host is %q", when, p.stateOf(foreign))
		}
		check("while the first host runs")
		first.relay().stop(false)
		check("after the first host has stopped")
		p.restart()
		check("after a restart of the proxy")
	})
}

func TestPromisedAWithdrawnGrantIsRefusedAtOnce(t *testing.T) {
	onFleet(t, fleetPlan{}, func(f *fleet) {
		p := f.startProxy(f.hosts[0], f.hosts...)
		f.require("the proxy sees all hosts", proxySettles, p.seesAllReady)
		c := p.client()
		c.want(stageWrite, 201)
		check := func(when string) {
			f.t.Logf("at %v, %s", f.now(), when)
			time.Sleep(stageTravel)
			f.repeatFor(proxySettles, func() {
				c.wantForbidden()
				time.Sleep(time.Second)
			})
		}

		for _, h := range f.hosts {
			h.withdrawGrant()
		}
		check("the grant is withdrawn")
		for _, l := range p.connections() {
			l.fail(syscall.ECONNRESET)
		}
		check("the proxy has lost its connections")
		f.hosts[0].relay().kill()
		check("the first host has died")

		for _, h := range f.hosts[1:] {
			h.restoreGrant()
		}
		f.require("the user is served again", proxySettles, c.canWrite)
		c.want(stageObject, 200)
		c.want(stageWatch, 200)
		c.want(stageExec, 101)
	})
}

// A client retries after 503, but takes 403 as final.
func TestPromisedNoWriteIsForbiddenWhileTheHostWithTheGrantRestarts(t *testing.T) {
	for name, n := range map[string]int{"the first host": 0, "another host": 1} {
		t.Run(name, func(t *testing.T) {
			onFleet(t, fleetPlan{}, func(f *fleet) {
				granting := f.hosts[n]
				p := f.startProxy(f.hosts[0], f.hosts...)
				f.require("the proxy sees all hosts", proxySettles, p.seesAllReady)
				for _, h := range f.hosts {
					if h != granting {
						h.withdrawGrant()
						h.client(freshConnections).want(stageWrite, 403)
					}
				}
				time.Sleep(proxySettles)
				c := p.client()
				c.want(stageWrite, 201)

				f.opened.Go(func() {
					for f.pause(fleetPace) {
						f.opened.Go(func() {
							if r := c.call(stageWrite); r.code == 403 {
								f.t.Errorf("a write got %v", r)
							}
						})
					}
				})
				granting.relay().stop(false)
				time.Sleep(proxySettles)
				if c.canWrite() {
					f.t.Error("this test shows nothing: another host serves the user")
				}
				granting.start()
				f.require("the user is served again", proxySettles, c.canWrite)
			})
		})
	}
}
