package daemon

import (
	"context"
	"slices"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/daemon/cluster"
	"github.com/kuberelay/kuberelay/internal/daemon/peering"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy"
)

// addHosts lets a shared listener tell its clients about this host and the others, and how people log in.
func (w wiring) addHosts(s *proxy.SharedOptions, c config.Listener) {
	d, own := w.d, ""
	if u, err := hosts.ParseURL(c.AdvertiseURL); err == nil {
		own, s.Hosts = u.String(), append(s.Hosts, proxy.CleanHosts([]string{u.Hostname()})...)
	}
	s.List = func() hosts.List {
		if d.stopping.Load() {
			return peering.Hosts(d.peers, c.Name, "")
		}
		return peering.Hosts(d.peers, c.Name, own)
	}
	s.Report, s.Reopened = w.report, d.moves.Reopened
	if c.TLS != nil && slices.Contains(c.Identify, identify.OIDC) {
		s.Enrolling = &enrolling{d: d, listener: c}
	}
}

// report answers a client's probe of a cluster; "": one that the client cannot use.
func (w wiring) report(name string) (r hosts.Report) {
	d, g := w.d, w.d.current.Load()
	d.notice.Probed()
	if c := g.cluster(name); c != nil {
		r = cluster.Report(c)
	}
	r.Removed = peering.RemovedURLs(d.peers)
	switch {
	case d.stopping.Load():
		r.Problem = hosts.Stopping
	case r.Problem == hosts.Unidentified: // says more than Starting
	case w.hasPeers() && peering.Uninformed(d.peers, *d.started.Load()):
		r.Problem = hosts.Starting
	case r.Problem != hosts.CutOff && !d.drainedSince().IsZero(): // CutOff also moves the streams
		r.Problem = hosts.Drained
	case r.Problem == "" && g.audit.Blocks() && g.audit.Healthy() != nil:
		r.Problem = hosts.NoAudit
	}
	return r
}

func (w wiring) hasPeers() bool {
	return w.d.peers != nil && (len(w.d.current.Load().config.Gossip.Peers) > 0 || len(w.d.store.Snapshot().Peers) > 0)
}

// advertise tells the peers where clients reach this host, and the hashes of its configuration.
func (w wiring) advertise() {
	g := w.d.current.Load()
	peering.SetConfiguration(w.d.peers, gossip.Configuration{Sections: config.SectionHashes(g.config), Changed: g.changedAt})
	services := make(map[string]string)
	for _, l := range g.config.Listeners {
		if u, err := hosts.ParseURL(l.AdvertiseURL); err == nil {
			services[l.Name] = u.String()
		}
	}
	w.d.peers.SetServices(services)
}

// awaitDecisions keeps an advertised host from serving a client that was revoked while the host
// was away. Connections wait at the open sockets meanwhile.
func (w wiring) awaitDecisions(ctx context.Context) {
	advertised := func(l config.Listener) bool { return l.AdvertiseURL != "" }
	if w.hasPeers() && slices.ContainsFunc(w.d.current.Load().config.Listeners, advertised) {
		peering.AwaitDecisions(ctx, w.d.peers)
	}
}
