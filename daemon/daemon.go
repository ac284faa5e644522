package daemon

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/frontend"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/reload/credscope"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/status/faults"
	"github.com/kuberelay/kuberelay/proxy"
)

// Options are what a daemon is given besides its configuration.
type Options struct {
	// Log is where the daemon logs. If it is nil, nothing is logged.
	Log *zap.Logger
	// Level is Log's level. It is nil if that cannot be changed at run time.
	Level *zap.AtomicLevel
	// Version is shown in status, metrics and the User-Agent.
	Version string
	// ConfigFile is the path of the configuration file, or "" if there is none. The file is read
	// again with Load when it changes, and on request.
	ConfigFile string
	// Load reads the configuration file. Its error has one line for each problem. After an error, it is
	// called every 5 s until it succeeds. With [config.LoadForReload], an unusable file of a cluster, a credential,
	// an issuer or the webhook blocks only a reload that changes its entry.
	Load func() (*config.Configuration, error)
	// Inherited are sockets that were opened for the daemon. A listener or the relay uses one if its
	// address is systemd:NAME or equals the socket's address. The daemon does not close them.
	Inherited listen.Inherited
	// OptionalTLS is set by kuberelay autostart, whose proxy serves TLS and plain HTTP on one port. Other
	// programs leave it nil, and use [config.Listener.TLS].
	OptionalTLS *frontend.OptionalTLS
	// Tracing creates a span for each request, unless it is nil. The caller exports the spans, and
	// may do so after the daemon has stopped.
	Tracing *proxy.Tracing
	// Dial opens the TCP connections to API servers and to peers' relays. Default: a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Lookup resolves the names of API servers. Default: [net.DefaultResolver], unless Dial is set;
	// then only Dial resolves them.
	Lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	// CacheDirectory is where discovered API servers are remembered for the next start.
	// Default: the directory of the state file, if there is one.
	CacheDirectory string
	// SigningKeyFile keeps the key that signs the tokens of kuberelay credential, so that they
	// survive a restart. It is created if needed. Default: the key lasts as long as the daemon.
	SigningKeyFile string
	// SigningKeyFileFor overrides SigningKeyFile with a path that depends on the configuration. If a reload
	// changes the path, the key in use is saved there.
	SigningKeyFileFor func(*config.Configuration) string
	// Listen opens the network on which the hosts gossip. Default: UDP and TCP sockets.
	Listen gossip.Listen
	// Random returns numbers in [0,1), which break ties between API servers and add jitter to
	// timers. Default: package rand's generator.
	Random func() float64
	// AwaitClusters makes Start obtain the credential of each cluster's kubeconfig, and wait until
	// it has a connection to one of its API servers. Start fails if there is no credential or no
	// such server. It skips the check that the configured servers belong to the same cluster.
	AwaitClusters bool
	// Sleep stops all periodic work, including the probes, while no client uses the daemon. Status and
	// readiness are not updated meanwhile. It applies only to a daemon configured like kuberelay proxy: a
	// single cluster and listener, the default intervals, and no admin address.
	Sleep bool
}

// Daemon is one running kuberelay.
type Daemon struct {
	*base
	faults    *faults.Reporter
	clients   *clients
	decisions *decisions
	host      *host
	reloader  *reloader
	files     *files
	contexts  *keptContexts
	status    *statusReporter
	operators operators
	stop      sync.Once
}

// New builds a daemon. It reads the files that the configuration names, but opens no connection.
// After an error, nothing is left open.
//
// The daemon reads cfg, and each result of [Options.Load], for as long as it runs. Do not modify them.
func New(cfg *config.Configuration, o Options) (*Daemon, error) {
	if err := credscope.CheckStart(cfg); err != nil {
		return nil, err
	}
	d := &Daemon{base: newBase(cfg, o)}
	var undo cleanups
	undo.add("background work", d.life.cancel)
	if err := d.build(cfg, &undo); err != nil {
		undo.run(d.log)
		return nil, err
	}
	return d, nil
}

var (
	trafficHistoryGuard = guard.At("traffic history")
	configWatchGuard    = guard.At("configuration watch")
	fileKeeperGuard     = guard.At("files in use")
)

// Start opens the listeners and begins to probe and serve. It fails if servers that are configured
// for one cluster turn out to belong to different ones. ctx limits only the start, not the daemon's
// life. Call [Daemon.Stop] afterwards, even if Start has failed.
func (d *Daemon) Start(ctx context.Context) error {
	d.life.starting.Store(true)
	defer d.life.starting.Store(false)
	d.life.started.Store(new(time.Now()))
	d.faults.Start(d.life.ctx, &d.life.work)
	d.decisions.store.Log()
	g := d.current.Load()
	for _, l := range g.listeners {
		if err := l.Open(ctx); err != nil {
			return err
		}
	}
	if err := d.operators.start(ctx); err != nil {
		return err
	}
	prepare := g.checkIdentities
	if d.options.AwaitClusters { // a person is waiting, and each server is verified before it gets requests anyway
		prepare = g.obtainCredentials
	}
	if err := prepare(ctx); err != nil {
		return err
	}
	if err := d.host.start(ctx, &d.clients.counts); err != nil {
		return err
	}
	d.contexts.start()
	g.start(d.life.ctx)
	d.decisions.start()
	d.clients.start(d.decisions.enforcer.RenewUsers)
	d.life.loop(trafficHistoryGuard, func(ctx context.Context) { d.status.traffic.Run(ctx, d.metrics.Totals) })
	d.life.loop(configWatchGuard, d.reloader.watchFiles)
	fileKeeperGuard.GoLoopIn(d.life.ctx, &d.life.work, func() { d.files.watch(d.life.ctx) })
	d.host.awaitDecisions(ctx)
	d.decisions.followLoss()
	d.reloader.startRecord()
	for _, l := range g.listeners {
		l.Serve(d.life.ctx, &d.life.work)
	}
	d.life.loop(readinessGuard, d.watchReadiness)
	d.event(admin.EventProcess, "started")
	if d.options.AwaitClusters {
		return g.awaitServers(ctx)
	}
	return nil
}

// GracePeriod returns the gracePeriod of the configuration in force, for the context of [Daemon.Stop]. It never blocks.
func (d *Daemon) GracePeriod() time.Duration { return d.current.Load().config.Grace }

// Failed delivers the error of a listener that broke while it ran.
func (d *Daemon) Failed() <-chan error { return d.life.failed }

// Addr returns the address of a started listener, or nil if there is none of that name.
func (d *Daemon) Addr(name string) net.Addr { return d.current.Load().addr(name) }

// AdminAddr returns the address of the admin server, or nil if that is off.
func (d *Daemon) AdminAddr() net.Addr { return d.operators.adminAddr() }

// Status returns what /api/v1/status shows. It waits at most a second for any lock: a part that
// does not respond is shown with its last known state.
func (d *Daemon) Status() admin.Status { return d.status.report() }

// Moving returns nil while every part of the daemon makes progress. Otherwise its error says which
// part is stuck, and since when. It never blocks.
func (d *Daemon) Moving() error { return d.pulse.Err() }
