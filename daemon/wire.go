package daemon

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/daemon/cluster"
	"github.com/kuberelay/kuberelay/internal/daemon/enforce"
	"github.com/kuberelay/kuberelay/internal/daemon/faults"
	"github.com/kuberelay/kuberelay/internal/daemon/frontend"
	"github.com/kuberelay/kuberelay/internal/daemon/lock"
	"github.com/kuberelay/kuberelay/internal/daemon/observe"
	"github.com/kuberelay/kuberelay/internal/daemon/peering"
	"github.com/kuberelay/kuberelay/internal/net/peercred"
	"github.com/kuberelay/kuberelay/internal/passthrough"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/static"
)

// What can get stuck, besides each cluster's health checks: values of the label what of
// kuberelay_stalled, and the words of the status.
const (
	stuckReload    = "reload"
	stuckDecisions = "decisions"
	stuckState     = "state file"
	stuckRequests  = "requests in flight"
	stuckGossip    = "gossip"
	stuckAudit     = "audit log"
	stuckStatus    = "status"
	stuckHealth    = "health checks of cluster " // and its name
)

// wiring makes the parts of a daemon, and gives each the funcs by which it reaches the others. No
// part gets the daemon itself.
type wiring struct{ d *Daemon }

func newDaemon(o Options) *Daemon {
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	d := &Daemon{
		options: o, log: o.Log, failed: make(chan error, 1),
		metrics: admin.NewMetrics(admin.Build{Version: o.Version}),
		now:     time.Now,
		minter:  identify.NewMinter(time.Now),
		issuers: identify.NewIssuers(time.Now),
		users:   identify.NewUsers(),
	}
	d.background, d.cancel = context.WithCancel(context.Background())
	d.started.Store(new(time.Now()))
	d.reloading = lock.New("a reload", reloadTimeout, d.pulse.Of(stuckReload).Beat("a reload in progress"))
	d.reloads.Store(&reloadState{loaded: time.Now(), hash: hashFile(o.ConfigFile)})
	d.faults = &faults.Reporter{Log: d.log, Metrics: d.metrics, Pulse: &d.pulse, Event: d.events.Add}
	d.passed = passthrough.NewMetrics(d.metrics.Registry())
	d.shells = recording.New(d.log.Named("recording"), func(n recording.Notice) { observe.Recordings(d.access.Load().Audit, n) })
	d.metrics.Registry().MustRegister(d.shells)
	d.metrics.Stalled(d.faults.Stalled)
	d.metrics.Connections(func() map[string]admin.Connections { return connectionsOf(d.current.Load(), d.admin) })
	d.metrics.Issuers(func() []admin.IssuerStatus { return issuersOf(d.access.Load()) })
	d.metrics.Expiries(wiring{d}.certificates, func() []admin.CredentialStatus {
		all, _ := d.views.credentials.Start()()
		return all
	})
	d.metrics.Revocations(func() map[string]time.Time { return crlExpiries(d.current.Load()) })
	if o.ConfigFile != "" {
		d.metrics.Reload(true, time.Now())
	}
	d.files.keeper.Log = d.log
	d.files.keeper.Event = func(text string) { d.events.Add(admin.Event{Kind: admin.EventFile, Text: text}) }
	d.metrics.Files(d.files.all)
	wiring{d}.connectViews()
	return d
}

func (w wiring) connectViews() {
	d, v, p := w.d, &w.d.views, w.d.pulse.Of(stuckStatus)
	v.inFlight.Read, v.inFlight.Beat = func() admin.InFlightStatus { return inFlight(&d.registry) }, p.Beat("requests in flight")
	v.clients.Read, v.clients.Beat = func() []admin.ClientStatus { return clientsOf(d.access.Load()) }, p.Beat("clients")
	v.shells.Read, v.shells.Beat = w.shellStatus, p.Beat("shells")
	v.peers.Read, v.peers.Beat = func() admin.Status { return wiring{d}.peersStatus() }, p.Beat("peers")
	v.events.Read, v.events.Beat = d.events.Latest, p.Beat("events")
	v.credentials.Read, v.credentials.Beat = w.credentials, p.Beat("credentials")
}

func (w wiring) newPeers(c gossip.Config) (*peering.Mesh, error) {
	d := w.d
	return peering.New(c, peering.Options{
		Log:        d.log.Named("gossip"),
		Registerer: d.metrics.Registry(),
		Pulse:      d.pulse.Of(stuckGossip),
		Decisions:  d.store,
		Event:      d.events.Add,
		Decided:    d.enforcer.Exchange,
		Effect:     d.enforcer.Effect,
		Moved:      d.moves.Heard,
		Listen:     d.options.Listen,
		Granted: func(request string) bool {
			return slices.ContainsFunc(d.grants.Status(), func(g admin.GrantStatus) bool { return g.Request == request })
		},
		Self: func() gossip.Particulars {
			return gossip.Particulars{Version: d.options.Version, ConfigHash: d.current.Load().hash, Started: *d.started.Load(), Drained: !d.drainedSince().IsZero()}
		},
		Load: func() gossip.Load {
			now := inFlight(&d.registry)
			return gossip.Load{InFlight: uint64(now.Requests), Streams: uint64(now.Watches + now.Logs + now.Upgrades)}
		},
		Admin: d.AdminAddr,
	})
}

// adminOptions are common to the admin server and the control socket.
func (w wiring) adminOptions() admin.Options {
	d := w.d
	o := admin.Options{Status: d.Status, Ready: d.Ready, ClusterReady: d.clusterReady, Moving: d.Moving, Registry: d.metrics.Registry(), Log: d.log.Named("admin")}
	if d.options.ConfigFile != "" {
		o.Source, o.Hosts = "admin.address", "admin.hosts"
	}
	return o
}

func (w wiring) newAdmin(c admin.Config) (*admin.Server, error) {
	if c.Address == "" {
		return nil, nil
	}
	return admin.New(c, w.adminOptions())
}

func (w wiring) newControl(path string) (*control, error) {
	d := w.d
	if path == "" {
		return nil, nil
	}
	server, err := admin.NewControl(admin.ControlOptions{
		Options: w.adminOptions(),
		Operations: admin.Operations{
			Reload: d.reload, Compare: d.compare, Order: w.orderRevocation, LogLevel: d.setLogLevel,
			Approve: d.grants.Approve, Deny: d.grants.Deny, Sessions: w.answerSessions, DrainHost: w.drainHost,
			LastChange: func() admin.Change { return d.reloads.Load().change },
			RemoveHost: func(ctx context.Context, host string, on bool) (admin.HostRemoval, error) {
				return d.enforcer.RemoveHost(ctx, d.current.Load().config.Host, host, on)
			},
			Drain: func(cluster, upstream string, on bool) (admin.DrainEffect, error) {
				return d.enforcer.OrderDrain(d.background, cluster, upstream, on)
			},
		},
		NameOfToken: func(text string) string { return d.access.Load().Directory.NameOfToken(text) },
		Scrub:       func(text string) string { return d.access.Load().Directory.Scrub(text) },
		Intended:    func(o admin.Operated) error { return observe.Intent(d.access.Load().Audit, o) },
		Operated:    func(o admin.Operated) { observe.Operation(d.access.Load().Audit, o) },
		PeerUID: func(c net.Conn) (uint32, bool) {
			p := peercred.Of(c)
			return p.UID, p.Known
		},
	})
	if err != nil {
		return nil, err
	}
	return &control{path: path, log: d.log, server: server, failed: d.fail}, nil
}

// mayRest reports whether a cluster may send fewer requests of its own while no client uses it. That
// is so for one person's command, such as kuberelay proxy. A service's health is watched by others,
// and an interval that somebody has chosen stands.
func (w wiring) mayRest(c config.Cluster, with *config.Configuration) bool {
	usual := config.DefaultCluster(c.Name, c.Connection)
	return w.d.options.ConfigFile == "" && !with.Gossip.Enabled() &&
		c.HealthCheck.Interval == usual.HealthCheck.Interval && (c.Discovery.Mode == config.DiscoverNone || c.Discovery.Interval == usual.Discovery.Interval)
}

func (w wiring) newCluster(c config.Cluster, with *config.Configuration) (*cluster.Cluster, error) {
	d, name := w.d, c.Name
	var made *cluster.Cluster // before it starts, there are no requests
	at := func(upstream string) flight.Match { return flight.AtUpstream(made.Route(), upstream) }
	c.Connection.Load = w.pinned(c, func() string { return cluster.Report(made).UID })
	var inUse func() bool
	if w.mayRest(c, with) {
		inUse = func() bool { return d.registry.Uses(made.Route()) }
	}
	made, err := cluster.New(cluster.Options{
		Config: c, Log: d.log, Metrics: d.metrics, Version: d.options.Version,
		Credential: w.ownCredential(name),
		Drained:    d.store.Drained(name),
		InUse:      inUse,
		Dial:       d.options.Dial, Lookup: d.options.Lookup, Random: d.options.Random, Relay: w.throughPeers(),
		Directory:   d.options.CacheDirectory,
		HealthPulse: d.pulse.Of(stuckHealth + name),
		StatusPulse: d.pulse.Of(stuckStatus).Beat("cluster " + name),
		Hooks: cluster.Hooks{
			Event:       d.events.Add,
			Changed:     d.enforcer.UpdatePeers,
			Reconnected: func() { d.current.Load().dropTokensOf(name) },
			Observed:    func(key string) { d.peers.Observe(key) },
			Abandon: func(upstream string) int {
				return d.registry.End(d.background, at(upstream), flight.Abandon)
			},
			MoveWatches: func(ctx context.Context, upstream string) int {
				return d.registry.MoveWatches(ctx, at(upstream))
			},
			Cut: func(ctx context.Context, upstream string) {
				d.registry.End(ctx, at(upstream), flight.Cut)
			},
			Drain: func(ctx context.Context, upstream string) {
				d.registry.End(ctx, at(upstream), flight.Drain(enforce.ErrDrained))
			},
			Removed: func(ctx context.Context, upstream string) { d.retireServer(ctx, at(upstream)) },
		},
	})
	return made, err
}

// ownCredential names the credential of a cluster's kubeconfig in logs and metrics. No
// configured one can have that name. kuberelay proxy has only this one.
func (w wiring) ownCredential(cluster string) string {
	if w.d.options.ConfigFile == "" {
		return cluster
	}
	return "kubeconfig/" + cluster
}

func (w wiring) newCredential(c auth.CredentialConfig) (*credential, error) {
	d := w.d
	made := &credential{config: c, log: d.log.Named("credential"), event: d.events.Add, metrics: d.metrics}
	var err error
	made.live, err = auth.OpenCredential(auth.CredentialOptions{
		Config: c, Log: made.log, OnRefresh: made.refreshed, OnExpiry: d.metrics.CredentialExpiry,
		Post: func(ctx context.Context, cluster, credential, path string, body []byte) (source.Answer, error) {
			return d.current.Load().post(ctx, cluster, credential, path, body)
		},
	})
	return made, err
}

func (w wiring) newAuditLog(c audit.Config) (*audit.Log, error) {
	d := w.d
	return audit.Open(c, audit.Options{
		Host:    d.shells.Host,
		Log:     d.log.Named("audit"),
		OnEvent: func(stage audit.Stage) { d.metrics.AuditEvent(string(stage)) },
		OnError: func(error) { d.metrics.AuditError() },
		Pulse:   d.pulse.Of(stuckAudit),
	})
}

func (w wiring) newListener(c config.Listener) *frontend.Listener {
	return frontend.New(c, frontend.Options{Log: w.d.log, Inherited: w.d.options.Inherited, Full: proxy.AnswerFull, Failed: w.d.fail})
}

// newService connects a listener to its cluster.
func (w wiring) newService(g *generation, c config.Listener, at *frontend.Listener) (*frontend.Service, error) {
	d, cluster := w.d, g.cluster(c.Cluster)
	if cluster == nil && c.Mode != config.Shared {
		return nil, fmt.Errorf("there is no cluster %q", c.Cluster)
	}
	if c.Mode.Passes() {
		return w.newPassthrough(g, c), nil
	}
	record := observe.NewRequests(c.Name, d.metrics, d.log, g.config.Log.AccessLog)
	o := proxy.Options{
		Listener: c.Name, Registry: &d.registry, Owner: at, Now: func() *proxy.Handler {
			now, _ := at.Handler().(*proxy.Handler)
			return now
		},
		Recorder: record, Log: d.log, KeepAlive: c.KeepAlive, Tracing: d.options.Tracing,
	}
	s := &frontend.Service{Config: c, Malformed: record.Malformed}
	s.EndCertificates = func(trusted func([]*x509.Certificate) bool) { d.enforcer.EndCertificates(c.Name, trusted) }
	if c.TLS != nil {
		var err error
		if s.Certificates, err = at.CertificatesOf(*c.TLS); err != nil {
			return nil, err
		}
	}
	if c.Mode == config.Shared {
		o.Shared = w.newSharedGates(c, at)
	} else if err := w.addSingleGates(&o, c, cluster); err != nil {
		return nil, err
	}
	handler := proxy.NewHandler(o)
	s.Handler, s.Drain = handler, handler.Drain
	s.Remove = func() {
		handler.Retire(errRemoved)
		d.registry.End(d.background, flight.Anonymous(at), flight.Refuse(errRemoved))
	}
	return s, nil
}

// mintedFor is how long a token of kuberelay credential is valid. It is a string so
// that end-to-end tests can shorten it with -ldflags=-X.
var mintedFor = "10m"

// newSharedGates makes the gates of a listener that identifies its clients.
func (w wiring) newSharedGates(c config.Listener, at *frontend.Listener) *proxy.SharedOptions {
	s := &proxy.SharedOptions{
		Access:  &w.d.access,
		Cluster: c.Cluster,
		Hosts:   proxy.DefaultHosts(c.Address),
		Peer:    frontend.PeerOf,

		GraphicalClients: c.GraphicalClients,

		Granting:  w.d.grants,
		Approving: w.d.grants,
	}
	if c.TLS != nil {
		s.Stale = at.Stale
	}
	if len(c.Hosts) > 0 {
		s.Hosts = proxy.CleanHosts(c.Hosts)
	}
	w.addHosts(s, c)
	if slices.Contains(c.Identify, identify.UID) { // and the connection is of a Unix socket
		lifetime, _ := time.ParseDuration(mintedFor) // zero if malformed: tokens then expire at once
		s.Mint = func(client string, uid uint32) (string, time.Time) { return w.d.minter.Mint(client, uid, lifetime) }
	}
	return s
}

// addSingleGates adds the gates of a single listener: kubectl proxy's.
func (w wiring) addSingleGates(o *proxy.Options, c config.Listener, to *cluster.Cluster) error {
	o.Cluster, o.APIPrefix, o.AppendServerPath = to.Route(), c.APIPrefix, c.AppendServerPath
	if !c.Filter.Disabled {
		f, err := filter.New(c.Filter)
		if err != nil {
			return err
		}
		o.Filter = f
	}
	if c.StaticDir != "" {
		files, err := static.New(c.StaticDir, c.StaticPrefix)
		if err != nil {
			w.d.log.Warn("cannot serve the static files yet", zap.Error(err))
		}
		o.Static, o.StaticPrefix = files, c.StaticPrefix
	}
	return nil
}
