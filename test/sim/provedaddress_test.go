//go:build slow

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/net/listen"
)

// Rule: an address gets a client's request only after it has passed the cluster identity check. The servers
// that take over an address here have a certificate from the same CA. Only a read at the kubeconfig's server
// needs no check, while no other address is verified.

// vacancy is how long nothing listens at an address before the second cluster gets it.
const vacancy = 3 * time.Second

// judgeProvedAddress reports a client's request at the second cluster that was sent to a former
// address of an API server or of a host.
func (w *world) judgeProvedAddress(l *link, r *http.Request, id string) {
	if r.Method == http.MethodGet && w.needsNoProof(l, id) {
		return
	}
	w.finding("an address proves itself", "%s %s of %s reached another cluster, from %s at %s", r.Method, r.URL.Path, id, l.from.name, l.host.address)
}

// needsNoProof reports whether a request has taken a link from a relay to its kubeconfig's server,
// or has come to the second cluster's host from a proxy whose kubeconfig names that host.
func (w *world) needsNoProof(l *link, id string) bool {
	if proxy := w.proxyOf(id); l.from.ofOtherCluster {
		host := w.relays[0].ip()
		return proxy != nil && l.from.address.(*net.TCPAddr).IP.String() == host && proxy.hasOnly(fmt.Sprintf("%s:%d", host, servicePort))
	}
	own := w.servers[0].host.address.String()
	return l.from.relay && l.host.address.String() == own && w.relays[l.from.number].hasOnly(own)
}

// hasOnly reports whether the relay's kubeconfig's server has not shown another cluster, while no
// other server is ready. A change may be later than the request.
func (r *relay) hasOnly(own string) bool {
	d := r.running()
	return d == nil || !slices.ContainsFunc(d.Status().Clusters[0].Upstreams, func(u admin.UpstreamStatus) bool {
		return time.Since(u.Since) > promptly && (u.ID == own && u.State == "MISCONFIGURED" || u.ID != own && u.State == "READY")
	})
}

// setReused takes the server's address away and gives it to a server of the second cluster, or
// gives it back.
func (s *apiServer) setReused(on bool) {
	turn := s.reuses.Add(1)
	if s.reused.Store(on); !on {
		s.net.assign(s.host.address, s.host)
		return
	}
	s.net.assign(s.host.address, nil)
	time.AfterFunc(vacancy, func() {
		// After a restart, the kubeconfig's server defines the cluster.
		if s.reuses.Load() != turn || s.n == 0 && slices.ContainsFunc(s.relays, (*relay).lacksUID) {
			return
		}
		by := new(authority())
		if s.Single {
			by = nil
		}
		s.other.serve(s.net.listen(s.name, s.host.address.IP.String(), s.host.address.Port), by)
	})
}

// noteUIDShown records that a server tells a relay which cluster this is.
func (s *apiServer) noteUIDShown(r *http.Request) {
	if from := wireOf(r).link.from; r.URL.Path == identity && from.relay && !from.gone.Load() {
		s.relays[from.number].shownUID.Or(1 << s.n)
	}
}

// lacksUID reports whether a relay's process has yet to see the UID at its kubeconfig's server and at another.
// Until then, that server gets writes unverified: see SECURITY.md.
func (r *relay) lacksUID() bool {
	shown := r.shownUID.Load()
	return r.alive.Load() && (shown&1 == 0 || shown == 1)
}

// awaitAddresses waits until all API servers have their addresses: a daemon refuses to start
// with configured servers of two clusters.
func (w *world) awaitAddresses() {
	for _, s := range w.servers {
		if s.reused.Load() {
			time.Sleep(100 * time.Millisecond)
			w.awaitAddresses()
			return
		}
	}
}

// reinstall replaces the relay by a host of the second cluster, with the same address, certificate,
// clients and name for its cluster. The relay's next start ends that host.
func (r *relay) reinstall() {
	r.kill()
	r.uninstall()
	time.Sleep(vacancy)
	p := newProcess("successor of "+r.name(), r.ip())
	p.ofOtherCluster = true
	cfg := r.configuration()
	cfg.Clusters = []config.Cluster{config.DefaultCluster(cluster, withoutEgressProxy(config.Connection{Load: func() (*rest.Config, error) {
		return &rest.Config{Host: "https://" + otherAddress + ":6443", BearerToken: probeToken, CAData: otherAuthority().pem}, nil
	}}))}
	var none config.Configuration
	cfg.Listeners, cfg.Gossip, cfg.StateFile = cfg.Listeners[1:], none.Gossip, r.path(r.name()+"-successor.json")
	service := r.net.listen(r.name(), r.ip(), servicePort)
	d, err := daemon.New(cfg, daemon.Options{Log: r.log.Named(p.name), Inherited: listen.Inherited{"service": {service}}, Dial: r.net.dialFrom(p)})
	if err != nil {
		r.finding("it does not start", "%s: %v", p.name, err)
		return
	}
	r.uninstall = func() {
		r.uninstall = func() {}
		r.net.unplug(p, service)
		r.abort(d)
	}
	if err := d.Start(context.Background()); err != nil {
		r.finding("it does not start", "%s: %v", p.name, err)
	}
}

// takeoverScenarioOf draws a world in which the second cluster gets the kubeconfig's address while
// all other servers are away.
func takeoverScenarioOf(seed uint64, random *rand.Rand) scenario {
	s := scenario{Seed: seed, Single: random.IntN(3) == 0, Relays: 1, Servers: 2, Attempts: 3, Calm: true}
	s.Clients = slices.Repeat([]role{{Does: "trade"}}, 6)
	s.Events = []event{
		{At: span(time.Second), For: span(badTime), What: "the server has crashed", Who: 1},
		{At: span(time.Second), For: span(badTime), What: "the server has crashed"},
		// After ten seconds of an outage, requests no longer wait for probes.
		{At: span(badTime/2) + span(random.Int64N(int64(badTime/4))), For: span(badTime), What: "the address is reused"},
	}
	return s
}
