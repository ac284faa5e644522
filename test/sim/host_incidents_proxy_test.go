//go:build slow

package sim

import (
	"slices"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
)

// fleetProxy is a `kuberelay proxy` of the user.
type fleetProxy struct {
	*relay
	fleet  *fleet
	server *fleetHost   // of its kubeconfig
	listed []*fleetHost // in the kubeconfig's extension
}

func (f *fleet) startProxy(server *fleetHost, listed ...*fleetHost) *fleetProxy {
	r := &relay{world: f.world, n: len(f.hosts) + f.proxyCount, owner: fleetUser}
	f.proxyCount++
	p := &fleetProxy{relay: r, fleet: f, server: server, listed: listed}
	f.start(r, p.load)
	f.opened.Go(func() {
		<-f.ctx.Done()
		r.kill()
	})
	return p
}

func (p *fleetProxy) load() (*config.Configuration, error) {
	c, err := p.fleet.proxyConfiguration()
	if err != nil {
		return nil, err
	}
	connection := &c.Clusters[0].Connection
	editKubeconfig(connection, func(k *rest.Config) { k.Host = p.server.relay().advertiseURL() })
	connection.Hosts = func() (urls []string, _ error) {
		for _, h := range p.listed {
			urls = append(urls, h.relay().advertiseURL())
		}
		return urls, nil
	}
	return c, nil
}

// restart keeps the proxy's cache.
func (p *fleetProxy) restart() {
	p.stop(false)
	p.fleet.start(p.relay, p.load)
}

// stateOf returns a host's state at the proxy, or "" if the proxy does not know the host.
func (p *fleetProxy) stateOf(h *fleetHost) string {
	for _, u := range p.running().Status().Clusters[0].Upstreams {
		if u.ID != hostID(h.relay()) {
			continue
		}
		if u.State == "READY" && u.Breaker != "closed" {
			return "READY, breaker " + u.Breaker
		}
		return u.State
	}
	return ""
}

func (p *fleetProxy) seesAllReady() bool {
	return !slices.ContainsFunc(p.fleet.hosts, func(h *fleetHost) bool { return p.stateOf(h) != "READY" })
}

// connections returns the proxy's connections to the hosts.
func (p *fleetProxy) connections() []*link {
	return p.net.of(func(l *link) bool { return l.from == p.process })
}
