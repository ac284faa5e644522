package daemon

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/access/enforce"
	"github.com/kuberelay/kuberelay/internal/access/quota"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/peering"
	"github.com/kuberelay/kuberelay/internal/relay"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/internal/status/readiness"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// host is this daemon as one host of an installation: it gossips with the peers, relays for them, and
// tells clients which hosts to use.
type host struct {
	*base
	store    *decision.Store
	enforcer *enforce.Enforcer

	peers   *peering.Mesh
	relay   *relay.Relay              // nil if it is off
	moves   quota.Moves               // streams that clients have reopened
	notice  hosts.Notice              // lets clients' probes notice a stop
	drained atomic.Pointer[time.Time] // when an operator has drained this host; never nil

	drainChanged atomic.Pointer[time.Time] // when a drain last began or ended; nil if none has in this process

	reconnects readiness.Reconnects                        // see [host.exchangeReadiness]
	lateUIDs   atomic.Pointer[map[*cluster.Cluster]string] // see [host.readHiddenUIDs]
}

// newHost prepares the relay and gossip. adminAddr returns the address of the admin server.
func newHost(b *base, d *decisions, adminAddr func() net.Addr) (h *host, err error) {
	h = &host{base: b, store: d.store, enforcer: d.enforcer}
	h.noteDrain()
	if h.relay, err = h.newRelay(b.initial.Gossip); err != nil {
		return nil, err
	}
	h.peers, err = peering.New(b.initial.Gossip, peering.Options{
		Log:        h.log.Named("gossip"),
		Registerer: h.metrics.Registry(),
		Pulse:      h.pulse.Of(stuckGossip),
		Decisions:  h.store,
		Event:      h.events.Add,
		Decided:    h.enforcer.Exchange,
		Effect:     h.enforcer.Effect,
		Moved:      h.moves.AddFromPeer,
		Listen:     h.options.Listen,
		Added:      func() []peering.Added { return enforce.AddedHosts(h.current.Load().config.Host) },
		Granted: func(request string) bool {
			return slices.ContainsFunc(d.grants.Status(), func(g admin.GrantStatus) bool { return g.Request == request })
		},
		Self: func() gossip.NodeInfo {
			return gossip.NodeInfo{
				Version: h.options.Version, ConfigHash: h.current.Load().hash,
				Started: *h.life.started.Load(), Drained: !h.drainedSince().IsZero(), StateLost: d.mayLackRevocations.Load(),
			}
		},
		Load: func() gossip.Load {
			current := inFlight(&h.registry)
			streams := current.Watches + current.Logs + current.Upgrades
			return gossip.Load{InFlight: uint64(current.Requests), Streams: uint64(streams)}
		},
		Admin: adminAddr,
	})
	return h, err
}

var (
	sharedLimitsGuard = guard.At("shared limits")
	movedStreamsGuard = guard.At("moved streams")
)

// start opens the relay and joins the peers. It also starts the loop that ends obsolete streams, which
// their clients have reopened here or on a peer. With shareLimits, the clients' usage counts are shared
// with the peers.
func (h *host) start(ctx context.Context, counts *accesscontrol.Counts) error {
	h.startRelay()
	h.enforcer.UpdatePeers()
	h.advertise()
	if err := h.peers.Start(ctx); err != nil {
		return err
	}
	h.peers.Run(h.life.ctx, &h.life.work)
	if h.peers.Enabled() {
		o := quota.Options{
			Enabled:  func() bool { return h.current.Load().config.ShareLimits },
			Limiters: counts.Limiters, Exchange: h.peers.ExchangeUsage, EndWatches: quota.EndWatches(&h.registry),
			Pulse: h.pulse.Of(stuckGossip),
		}
		h.life.loop(sharedLimitsGuard, func(ctx context.Context) { quota.Run(ctx, o) })
		h.life.loop(clusterUIDGuard, h.readHiddenUIDs)
		h.life.loop(removalGuard, h.watchRemoval)
	}
	h.life.loop(movedStreamsGuard, func(ctx context.Context) {
		h.moves.Run(ctx, h.peers.AnnounceMoves, quota.EndMoved(&h.registry))
	})
	return nil
}

// report responds to a client's probe of the named cluster at a listener. The name is empty if the client may
// not use the cluster.
func (h *host) report(listener, name string) (r hosts.Report) {
	g := h.current.Load()
	h.notice.Probed()
	if c := g.cluster(name); c != nil {
		r = c.Report(h.peers.Alternatives(listener))
	}
	r.Removed = h.peers.RemovedURLs(listener)
	switch {
	case h.life.stopping.Load():
		r.Problem = hosts.Stopping
	case r.Problem == hosts.Unidentified:
		// Keep this problem, which is more specific than Starting.
	case h.hasPeers() && h.peers.Uninformed(*h.life.started.Load()):
		r.Problem = hosts.Starting
	// CutOff takes precedence over Removed and Drained, because it also makes clients move their streams.
	case r.Problem != hosts.CutOff && h.peers.IsRemoved():
		r.Problem = hosts.Removed
	case r.Problem != hosts.CutOff && !h.drainedSince().IsZero():
		r.Problem = hosts.Drained
	case r.Problem.Cause().Serves() && h.auditFails(g):
		r.Problem = hosts.NoAudit
	}
	return r
}

// auditFails reports whether requests would hang or be refused because of the audit log.
func (h *host) auditFails(g *generation) bool {
	hangs := slices.ContainsFunc(h.pulse.Stalls(), func(s stall.Stall) bool { return s.What == stuckAudit })
	return hangs || (g.audit.Blocks() && g.audit.Healthy() != nil)
}

func (h *host) hasPeers() bool {
	return h.peers.Enabled() && (len(h.current.Load().config.Gossip.Peers) > 0 || len(h.store.Snapshot().Peers) > 0)
}

// advertise tells the peers where clients reach this host, and the hashes of its configuration.
func (h *host) advertise() {
	g := h.current.Load()
	h.advertiseHashes()
	services := make(map[string]string)
	for _, l := range g.config.Listeners {
		if u, err := hosts.ParseURL(l.AdvertiseURL); err == nil {
			services[l.Name] = u.String()
		}
	}
	h.peers.SetServices(services)
}

// advertiseHashes tells the peers the hashes of the configuration, the CA and the clusters' UIDs, if
// they have changed.
func (h *host) advertiseHashes() {
	if g := h.current.Load(); h.peers.Enabled() {
		h.peers.SetConfiguration(gossip.Configuration{
			Sections: configdiff.WithAuthority(g.sections, g.config),
			Clusters: h.clusterHashes(g), Changed: g.changedAt,
		})
	}
}

// awaitDecisions waits briefly for the peers' decisions, so that this host does not serve a
// client that was revoked while it was away. New connections wait at the open sockets.
func (h *host) awaitDecisions(ctx context.Context) {
	if h.hasPeers() {
		h.peers.AwaitDecisions(ctx)
	}
}

// peersStatus is the part of the status that is about the peers, with remedies that name this
// host's files.
func (h *host) peersStatus() admin.Status {
	c := h.current.Load().config
	files := peering.Files{Configuration: h.options.ConfigFile, Keys: c.Gossip.SecretKeyFiles}
	if c.Host != nil {
		files.Host = c.Host.Path
		bound, _, _ := net.SplitHostPort(c.Gossip.BindAddress)
		files.HostHasAddress = bound == c.Host.Address
	}
	return peering.Explain(h.peers.Status(), files)
}
