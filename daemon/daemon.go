package daemon

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/daemon/credcheck"
	"github.com/kuberelay/kuberelay/internal/daemon/enforce"
	"github.com/kuberelay/kuberelay/internal/daemon/faults"
	"github.com/kuberelay/kuberelay/internal/daemon/grant"
	"github.com/kuberelay/kuberelay/internal/daemon/lock"
	"github.com/kuberelay/kuberelay/internal/daemon/peering"
	"github.com/kuberelay/kuberelay/internal/daemon/quota"
	"github.com/kuberelay/kuberelay/internal/daemon/revocation"
	"github.com/kuberelay/kuberelay/internal/daemon/traffic"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/passthrough"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/relay"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/internal/webhook"
	"github.com/kuberelay/kuberelay/proxy"
)

// Options are what a daemon is given besides its configuration.
type Options struct {
	// Log is where the daemon logs; nil: nowhere.
	Log *zap.Logger
	// Level is Log's level, if it can be changed at run time; else nil.
	Level *zap.AtomicLevel
	// Version is shown in status, metrics and the User-Agent.
	Version string
	// ConfigFile is the path of the configuration file. It is read again with Load
	// when it changes and on request. Empty: there is none.
	ConfigFile string
	// Load reads the configuration file. Its error has one line for each problem.
	Load func() (*config.Configuration, error)
	// Inherited are the sockets of listeners, and of the relay, whose address is systemd:NAME. The caller
	// keeps them.
	Inherited listen.Inherited
	// Tracing makes spans of requests; nil: none. The caller sends them, even after the
	// daemon has stopped.
	Tracing *proxy.Tracing
	// Dial opens the TCP connections to API servers and to peers' relays. Default: a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Lookup resolves the names of API servers. Default: [net.DefaultResolver], unless Dial is set;
	// then only Dial resolves them.
	Lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
	// CacheDirectory is where discovered API servers are remembered for the next start.
	// Default: the directory of the state file, if there is one.
	CacheDirectory string
	// Listen opens the network on which the hosts gossip. Default: UDP and TCP sockets.
	Listen gossip.Listen
	// Random returns numbers in [0,1), which decide between equal API servers and spread
	// what would happen all at once. Default: those of package rand.
	Random func() float64
	// AwaitClusters makes Start obtain the credential of each cluster's kubeconfig, and wait until
	// it has a connection to one of its API servers. Start fails if there is no credential or no
	// such server. It does not wait to compare the clusters of configured servers.
	AwaitClusters bool
}

// Daemon is one running kuberelay.
type Daemon struct {
	options Options
	log     *zap.Logger
	started atomic.Pointer[time.Time] // never nil

	metrics  *admin.Metrics
	admin    *admin.Server // nil: off
	control  *control      // nil: off
	peers    *peering.Mesh // nil: gossip is off
	relay    *relay.Relay  // nil: off
	store    *decision.Store
	webhook  *webhook.Notifier
	registry proxy.Registry
	shells   *recording.Recorder
	events   admin.Events
	traffic  traffic.History
	now      func() time.Time // clock for the evidence of new requests
	minter   *identify.Minter
	issuers  *identify.Issuers
	users    *identify.Users
	counts   proxy.Counts // of clients
	faults   *faults.Reporter
	pulse    stall.Monitor // watches everything that could get stuck
	views    views
	files    files

	starting  atomic.Bool                // Start works on the first generation, which no reload may replace meanwhile
	reloading *lock.Mutex                // held while the generation is replaced
	stopped   bool                       // guarded by reloading: no reload begins any more
	current   atomic.Pointer[generation] // what the configuration in force was built into
	passed    *passthrough.Metrics
	access    atomic.Pointer[proxy.Access] // who may do what through shared listeners
	reloads   atomic.Pointer[reloadState]
	first     *config.Configuration // the configuration at start, parts of which last until a restart

	enforcer    *enforce.Enforcer
	grants      *grant.Service
	revocations *revocation.Service

	refusals   credcheck.Monitor // which credentials the clusters refuse
	moves      quota.Moves       // streams that clients have opened again
	notice     hosts.Notice
	stopping   atomic.Bool               // clients should go elsewhere
	drained    atomic.Pointer[time.Time] // since when an operator has drained this host; never nil
	background context.Context
	cancel     context.CancelFunc // ends the background work
	work       sync.WaitGroup     // the background work
	failed     chan error         // cap 1: a listener broke
	stop       sync.Once
}

// New builds a daemon. It reads the files that the configuration names and contacts
// nobody. An error leaves nothing open.
func New(cfg *config.Configuration, o Options) (*Daemon, error) {
	d := newDaemon(o)
	d.shells.Host = hostName(cfg)
	var undo cleanups
	undo.add("background work", d.cancel)
	if err := d.build(cfg, &undo); err != nil {
		undo.run(d.log)
		return nil, err
	}
	return d, nil
}

// build makes the first generation, and what no reload replaces.
func (d *Daemon) build(cfg *config.Configuration, undo *cleanups) (err error) {
	w := wiring{d}
	d.first = cfg
	if d.options.CacheDirectory == "" && cfg.StateFile != "" {
		d.options.CacheDirectory = filepath.Dir(cfg.StateFile)
	}
	if err := w.connectDecisions(cfg.StateFile); err != nil {
		return err
	}
	if d.relay, err = w.newRelay(cfg.Gossip); err != nil {
		return err
	}
	first, err := d.generate(cfg, nil, undo)
	if err != nil {
		return err
	}
	first.shareDescriptors()
	d.adopt(first)
	if d.peers, err = w.newPeers(cfg.Gossip); err != nil {
		return err
	}
	d.enforcer.Peers = d.peers
	undo.add("gossip", d.peers.Stop)
	if d.admin, err = w.newAdmin(cfg.Admin); err != nil {
		return err
	}
	d.control, err = w.newControl(cfg.Admin.ControlSocket)
	return err
}

var (
	watchingAdmin   = guard.At("admin server watch")
	savingDecisions = guard.At("state file")
	watchingStalled = guard.At("stalled requests")
	watchingExpiry  = guard.At("expired clients")
	watchingGrants  = guard.At("grants on request")
	reportingGrants = guard.At("reports of grants on request")
	notifying       = guard.At("webhook")
	watchingUsers   = guard.At("users of the system")
	samplingTraffic = guard.At("traffic history")
	watchingFiles   = guard.At("configuration watch")
)

// Start opens the listeners and begins to probe and serve. It is an error if servers
// that are configured for one cluster turn out to belong to different ones. ctx bounds
// only the start. [Daemon.Stop] ends what Start has begun, also after an error.
func (d *Daemon) Start(ctx context.Context) error {
	d.starting.Store(true)
	defer d.starting.Store(false)
	d.started.Store(new(time.Now()))
	d.faults.Start(d.background, &d.work)
	d.store.Log()
	g := d.current.Load()
	for _, l := range g.listeners {
		if err := l.Open(ctx); err != nil {
			return err
		}
	}
	if err := d.startAdmin(ctx); err != nil {
		return err
	}
	prepare := g.checkIdentities
	if d.options.AwaitClusters { // a person waits, and the proofs keep requests from another cluster anyway
		prepare = g.obtainCredentials
	}
	if err := prepare(ctx); err != nil {
		return err
	}
	wiring{d}.startRelay()
	d.enforcer.UpdatePeers()
	wiring{d}.advertise()
	if err := d.peers.Start(ctx); err != nil {
		return err
	}
	d.peers.Run(d.background, &d.work)
	wiring{d}.shareLimits()
	endMovedStreams(d)
	checkCredentials(d)
	g.start(d.background)
	savingDecisions.Loop(d.background, &d.work, func() { d.store.Run(d.background) })
	watchingStalled.Loop(d.background, &d.work, func() { d.watchStalled(d.background) })
	watchingExpiry.Loop(d.background, &d.work, func() { d.enforcer.WatchExpiry(d.background, d.pulse.Of(stuckRequests)) })
	watchingGrants.Loop(d.background, &d.work, func() { d.grants.WatchExpiry(d.background) })
	reportingGrants.Loop(d.background, &d.work, func() { d.grants.RunReports(d.background) })
	notifying.Loop(d.background, &d.work, func() { d.webhook.Run(d.background) })
	notifying.Loop(d.background, &d.work, func() { d.grants.RunNotices(d.background) })
	watchingUsers.Loop(d.background, &d.work, func() {
		d.users.Run(d.background, func() []string { return d.access.Load().Directory.UnixUsers() }, d.enforcer.RenewUsers)
	})
	samplingTraffic.Loop(d.background, &d.work, func() { d.traffic.Run(d.background, d.metrics.Totals) })
	watchingIssuers.Loop(d.background, &d.work, func() { d.watchIssuers(d.background) })
	watchingFiles.Loop(d.background, &d.work, func() { d.watchFiles(d.background) })
	keepingFiles.Loop(d.background, &d.work, func() { d.files.keep(d.background, d.filesInUse) })
	d.shells.Run(d.background, &d.work)
	wiring{d}.awaitDecisions(ctx)
	for _, l := range g.listeners {
		l.Serve(d.background, &d.work)
	}
	d.events.Add(admin.Event{Kind: admin.EventProcess, Text: "started"})
	if d.options.AwaitClusters {
		return g.awaitServers(ctx)
	}
	return nil
}

// startAdmin opens the admin server and the control socket.
func (d *Daemon) startAdmin(ctx context.Context) error {
	if d.admin != nil {
		if err := d.admin.Start(d.background); err != nil {
			return err
		}
		watchingAdmin.Loop(d.background, &d.work, d.watchAdmin)
		d.log.Info("admin server listening", zap.String("address", d.admin.Addr().String()))
		if !listen.Loopback(d.admin.Addr()) {
			d.log.Warn("the admin server is not on a loopback address: anyone who reaches it sees the status and the metrics")
		}
	}
	if d.control != nil {
		return d.control.start(ctx)
	}
	return nil
}

// watchAdmin reports when the admin server fails. Nothing else ends: requests do not need
// it, and Prometheus alerts on its silence.
func (d *Daemon) watchAdmin() {
	<-d.admin.Done()
	if err := d.admin.Err(); err != nil {
		d.log.Error("the admin server has failed, requests go on", zap.Error(err))
		d.events.Add(admin.Event{Kind: admin.EventProcess, Text: "the admin server has failed: " + err.Error()})
	}
}

func (d *Daemon) fail(err error) {
	select {
	case d.failed <- err:
	default: // one is enough
	}
}

// Failed delivers the error of a listener that broke while it ran.
func (d *Daemon) Failed() <-chan error { return d.failed }

// Addr is the address of a started listener; nil if there is none of that name.
func (d *Daemon) Addr(name string) net.Addr {
	for _, l := range d.current.Load().listeners {
		if l.Config().Name == name {
			return l.Addr()
		}
	}
	return nil
}

// AdminAddr is the address of the admin server; nil if it is off.
func (d *Daemon) AdminAddr() net.Addr {
	if d.admin == nil {
		return nil
	}
	return d.admin.Addr()
}

// Ready is nil while every cluster has an API server that can be used, and no file
// keeps requests from being served, until [Daemon.Stop].
func (d *Daemon) Ready() error {
	if d.stopping.Load() {
		return errStopping
	}
	g := d.current.Load()
	errs := []error{d.hostReady(g), d.refusals.Err()}
	for _, c := range g.clusters {
		errs = append(errs, c.Ready())
	}
	return errors.Join(errs...)
}

// hostReady is the part of [Daemon.Ready] that concerns all clusters alike.
func (d *Daemon) hostReady(g *generation) error {
	if d.stopping.Load() {
		return errStopping
	}
	errs := []error{d.files.ready(g)}
	if !d.drainedSince().IsZero() {
		errs = append(errs, errHostDrained)
	}
	if peering.IsRemoved(d.peers) {
		errs = append(errs, peering.ErrRemoved)
	}
	return errors.Join(errs...)
}

// Moving is nil while every part of the daemon makes progress; else it says which one is
// stuck, and since when. It never blocks.
func (d *Daemon) Moving() error { return d.pulse.Err() }
