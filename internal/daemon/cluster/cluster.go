package cluster

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
	"github.com/kuberelay/kuberelay/internal/run/resting"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Options are what a [Cluster] is built from. All fields are required, except
// Drained, Dial, Relay, Lookup, Directory, Rest, InUse, Key, RarelyProbed, Personal and Random.
type Options struct {
	Config  config.Cluster
	Log     *zap.Logger
	Metrics *admin.Metrics
	// Version is kuberelay's version, for the User-Agent.
	Version string
	// Credential names the kubeconfig's own credential in logs and metrics.
	Credential string
	// Drained are the upstreams that operators have drained so far.
	Drained []string
	// Dial opens the TCP connections to API servers and egress proxies. Default: a
	// net.Dialer.
	Dial h1.DialFunc
	// Relay reaches the servers through peers while no direct route works.
	Relay *Relay
	// Lookup resolves the servers' names. The default is [net.DefaultResolver]. If Dial is set,
	// there is no default, because Dial may resolve names in its own way.
	Lookup LookupFunc
	// Directory is where discovered servers are remembered. If it is empty, they are not
	// remembered.
	Directory string
	// Rest, unless it is nil, is told while no client uses the cluster. The next three fields go
	// with it.
	Rest *resting.Gate
	// InUse reports whether the cluster has requests or streams.
	InUse func() bool
	// Key is the clients' [balancer.Request.Key], whose connection stays open during a rest.
	Key string
	// RarelyProbed lets servers that no client uses get fewer probes than configured.
	RarelyProbed bool
	// Personal says that the cluster serves one person's command, and not a service.
	Personal bool
	// Random is passed to [balancer.Options] and [health.Options].
	Random func() float64

	HealthPulse stall.Subject // detects a stall of the health checks
	StatusPulse *stall.Beat   // detects a stall of [Cluster.Status]
	Hooks       Hooks
}

// follows reports whether the cluster stands in for kubectl: each request goes where the kubeconfig
// leads at that moment, or fails.
func (o *Options) follows() bool {
	c := &o.Config
	return o.Personal && !c.Connection.Pinned && c.Kubeconfig.Path == "" && c.Connection.Files != nil
}

// Hooks are the calls from a cluster to the other parts. They are called without a lock held,
// from several goroutines.
type Hooks struct {
	// Event receives what operators should see.
	Event func(admin.Event)
	// Changed is called after upstreams were added, removed or replaced.
	Changed func()
	// Reconnected is called after the kubeconfig's connection parameters have
	// changed: they may lead to another cluster now.
	Reconnected func()
	// Observed is called when the state or the breaker of an upstream has changed.
	// The key is its gossip.UpstreamID.
	Observed func(key string)

	// Stalled returns the upstreams, of any cluster, at which a request has been waiting for response
	// headers for longer than a time.
	Stalled func(longer time.Duration) []*upstream.Upstream
	// Abandon sends the requests that wait for an upstream's response headers to other upstreams,
	// and returns their number.
	Abandon func(upstream string) (requests int)
	// MoveWatches moves the resumable watches of an upstream to other upstreams, and returns their
	// number.
	MoveWatches func(ctx context.Context, upstream string) (watches int)
	// Cut ends all requests at an upstream.
	Cut func(ctx context.Context, upstream string)
	// Drain ends the watches and followed logs at an upstream at their next frame
	// boundary.
	Drain func(ctx context.Context, upstream string)
	// Removed ends the requests in flight at an upstream that is no longer configured. ctx ends if
	// the upstream is added again.
	Removed func(ctx context.Context, upstream string)
}

// Cluster is one cluster's API servers. Its methods are safe for concurrent use.
type Cluster struct {
	name     string
	config   atomic.Pointer[config.Cluster]
	log      *zap.Logger
	metrics  *admin.Metrics
	hooks    Hooks
	dial     h1.DialFunc // nil for the default dialer
	personal bool        // see [Options.Personal]

	// The sources of upstreams, and the roster that is made from them.
	kubeconfig *auth.Kubeconfig
	names      resolver
	discovery  discovery
	hosts      hostFollower
	router     router
	roster     roster
	cache      discoveryCache

	// What is known about the upstreams.
	prober    prober
	identity  atomic.Pointer[identity] // written under roster.mu
	group     *health.Group
	pool      *balancer.Pool[*upstream.Upstream]
	groups    *apigroups.Table
	everReady atomic.Bool // some server has been READY since the start
	outage    outage
	failover  failoverLog
	silences  logthrottle.Throttle // limits the log lines about each silent server

	route  *proxy.Cluster
	usage  usage
	status stall.Query[admin.ClusterStatus]
	tasks  tasks
}

// New builds a cluster. It reads the kubeconfig, but opens no connection. After an error, nothing
// is left open.
func New(o Options) (*Cluster, error) {
	c := &Cluster{
		name: o.Config.Name, log: o.Log.With(zap.String("cluster", o.Config.Name)),
		metrics: o.Metrics, hooks: o.Hooks, dial: o.Dial, personal: o.Personal, groups: apigroups.New(),
	}
	c.config.Store(&o.Config)
	var err error
	if c.kubeconfig, err = openKubeconfig(o, c.log); err != nil {
		return nil, err
	}
	c.cache = discoveryCache{o.Directory, c.kubeconfig, c.log}
	c.names = resolver{cluster: c, lookup: o.Lookup, early: newSignal()}
	if o.Lookup == nil && o.Dial == nil {
		c.names.lookup = net.DefaultResolver.LookupNetIP
	}
	c.discovery = discovery{cluster: c, reconfigured: newSignal()}
	c.discovery.found.store(c.cache.load())
	c.discovery.endpoint = c.kubeconfig.Endpoint()
	c.hosts = hostFollower{cluster: c, heard: newSignal(), answered: make(chan struct{})}
	c.hosts.open()
	c.router = router{cluster: c, relay: o.Relay, early: newSignal(), cut: make(map[string]time.Time)}
	c.roster = roster{cluster: c, removed: make(map[string]context.CancelFunc), drained: o.Drained}
	c.usage = usage{cluster: c, gate: o.Rest, inUse: o.InUse, key: o.Key, rarelyProbed: o.RarelyProbed, follows: o.follows()}
	c.pool = balancer.NewPool[*upstream.Upstream](o.Config.Balancer, balancer.Options{
		OnBreaker: c.onBreaker,
		// Requests should not have to wait out a DOWN server's back-off.
		StillWaiting: func() { c.ProbeNow("") },
		Random:       o.Random,
	})
	c.route = newRoute(c)
	credential := probeCredential{c.kubeconfig, c.member}
	c.prober = prober{cluster: c, http: health.NewHTTPProber(health.HTTPProberOptions{
		TLS:         credential.tls,
		Dial:        dialForProbe,
		Authorize:   credential.authorize,
		Reauthorize: credential.reauthorize,
		UserAgent:   auth.UserAgent(o.Version) + " health",
		Via:         c.route.Mark.String(),
	})}
	c.group = health.NewGroup(o.Config.HealthCheck, &c.prober, health.Options{
		OnTransition: c.onTransition,
		OnProbe:      c.onProbe,
		OnSilence:    c.onSilence,
		OnReplaced:   c.onReplaced,
		Waiting:      c.usage.waiting,
		OnTrouble:    func(trouble string) { logTrouble(c.log, trouble) },
		Unused:       c.usage.spares,
		Random:       o.Random,
		Pulse:        o.HealthPulse,
		Rest:         o.Rest,
	})
	c.status = stall.Query[admin.ClusterStatus]{Read: c.readStatus, Beat: o.StatusPulse}
	c.kubeconfig.OnChange(func(e *auth.Endpoint) {
		c.log.Info("connection parameters changed; new connections use them")
		if c.discovery.follow(e) {
			c.outage.end()
		}
		c.hosts.open()
		if err := c.roster.update(); err != nil {
			c.log.Warn("cannot use the changed connection parameters; keeping the previous ones", zap.Error(err))
		}
		c.hooks.Reconnected()
	})
	if err := c.roster.refresh(); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func openKubeconfig(o Options, log *zap.Logger) (*auth.Kubeconfig, error) {
	return auth.OpenKubeconfig(auth.KubeconfigOptions{
		Load:      o.Config.Connection.Load,
		Files:     o.Config.Connection.Files,
		Log:       log,
		Name:      o.Credential,
		UserAgent: auth.UserAgent(o.Version),
		Trusted:   o.Config.Kubeconfig.Path != "", // a kubeconfig from a flag belongs to the user
		Follow:    o.follows(),
		Rest:      o.Rest,
		Login:     o.Config.Connection.Login,
		OnRefresh: o.Metrics.CredentialRefresh,
		OnExpiry:  o.Metrics.CredentialExpiry,
	})
}

// Config is the configuration in force.
func (c *Cluster) Config() config.Cluster { return *c.config.Load() }

// Route returns the data path's view of the cluster. The value stays the same for the cluster's
// whole life.
func (c *Cluster) Route() *proxy.Cluster { return c.route }

var (
	watchingKubeconfig = guard.At("kubeconfig watch")
	checkingHealth     = guard.At("health checks")
	reportingBreakers  = guard.At("reports of circuit breakers")
	discoveringGroups  = guard.At("discovery of API groups")
	discoveringServers = guard.At("discovery of API servers")
)

// Start begins the background work: probes, discovery, watching files.
// [Cluster.Close] ends it.
func (c *Cluster) Start(ctx context.Context) {
	ctx = c.tasks.start(ctx)
	run := func(what *guard.Place, f func(context.Context) error) {
		what.Loop(ctx, &c.tasks.all, func() {
			if err := f(ctx); err != nil && ctx.Err() == nil {
				c.log.Error(what.Name()+" ended", zap.Error(err))
			}
		})
	}
	poll := func(what *guard.Place, f func(context.Context) error) { // begins anew after each rest
		run(what, func(ctx context.Context) (err error) {
			c.usage.gate.Run(ctx, func(ctx context.Context) { err = f(ctx) })
			return err
		})
	}
	run(watchingKubeconfig, c.kubeconfig.Run)
	run(checkingHealth, c.group.Run)
	run(reportingBreakers, c.pool.Run)
	run(discoveringGroups, func(ctx context.Context) error {
		return c.groups.Run(ctx, c.hosts.get, 0, func(err error) { c.log.Debug("cannot discover API groups", zap.Error(err)) })
	})
	poll(discoveringServers, c.discovery.run)
	run(discoveringServers, c.hosts.run)
	if c.usage.gate != nil {
		run(checkingHealth, c.usage.run)
	}
	if c.router.relay != nil {
		run(routing, c.router.run)
	}
	if c.names.lookup != nil {
		poll(discoveringServers, c.names.run)
	}
}

// Close ends the background work and retires the connections. Requests in flight may finish.
func (c *Cluster) Close() {
	c.tasks.stop()
	c.kubeconfig.Close() // a plugin's last result may still refresh the roster
	c.roster.close()
	c.status.Beat.End()
}

func (c *Cluster) member(id string) *member { return c.roster.all()[id] }

// busy reports whether an upstream has requests.
func (c *Cluster) busy(id string) bool {
	return slices.ContainsFunc(c.pool.Status(), func(m balancer.MemberStatus) bool { return m.ID == id && m.InFlight+m.Streams > 0 })
}

// ProbeNow probes an upstream without waiting for its next turn. An empty id probes all upstreams.
func (c *Cluster) ProbeNow(id string) { c.group.ProbeNow(id) }

// Probed reports whether an upstream was ever probed. Before that, its state is
// only assumed.
func (c *Cluster) Probed(id string) bool {
	return slices.ContainsFunc(c.group.Snapshot(), func(s health.Status) bool { return s.ID == id && !s.LastProbe.IsZero() })
}

// Find returns the cluster with the given name, or nil if there is none.
func Find(clusters []*Cluster, name string) *Cluster {
	for _, c := range clusters {
		if c.Config().Name == name {
			return c
		}
	}
	return nil
}
