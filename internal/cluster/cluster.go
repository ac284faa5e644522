package cluster

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/cluster/openwork"
	"github.com/kuberelay/kuberelay/internal/cluster/testread"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/idle"
	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/internal/run/wake"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Options configures a [Cluster]. All fields are required, except Drained, Dial, Relay, Lookup, Directory,
// Rest, InUse, Key, RarelyProbed, Personal, Random and Series.
type Options struct {
	Config  config.Cluster
	Log     *zap.Logger
	Metrics *admin.Metrics
	// Series is shared by the clusters that may replace each other.
	Series *SeriesOwners
	// Version is kuberelay's version, for the User-Agent.
	Version string
	// Credential names the kubeconfig's own credential in logs and metrics.
	Credential string
	// Drained are the upstreams that operators have drained so far.
	Drained []string
	// Dial opens the TCP connections to API servers and egress proxies. Default: a
	// net.Dialer.
	Dial httpclient.DialFunc
	// Relay reaches the servers through peers while no direct route works.
	Relay *Relay
	// Lookup resolves the servers' names. The default is [net.DefaultResolver]. If Dial is set,
	// there is no default, because Dial may resolve names in its own way.
	Lookup discovery.LookupFunc
	// Directory is where discovered servers are cached. If it is empty, nothing is cached.
	Directory string
	// Rest enables idle mode, and pauses periodic work while no client uses the cluster. If it is nil, the
	// cluster never enters idle mode. The next three fields belong with it.
	Rest *idle.Gate
	// InUse reports whether the cluster has requests or streams.
	InUse func() bool
	// Key is the clients' [balancer.Request.Key]. It selects the server that gets keep-alive requests in idle mode.
	Key string
	// RarelyProbed lets servers that no client uses get fewer probes than configured.
	RarelyProbed bool
	// Personal is true for a single user's command, such as kuberelay proxy, and false for kuberelay serve.
	Personal bool
	// Random is passed to [balancer.Options] and [health.Options].
	Random func() float64

	HealthPulse stall.Subject // detects a stall of the health checks
	StatusPulse *stall.Beat   // detects a stall of [Cluster.Status]
	Hooks       Hooks
}

// followsKubeconfig reports whether each request must go to the kubeconfig's current context, as it would
// with kubectl. Otherwise the cluster keeps the context that it started with.
func (o *Options) followsKubeconfig() bool {
	c := &o.Config
	return o.Personal && !c.Connection.Pinned && c.Kubeconfig.Path == "" && c.Connection.Files != nil
}

// Hooks are a cluster's callbacks into the rest of the daemon. They are called concurrently, and without a
// lock held.
type Hooks struct {
	// Event receives events for operators.
	Event func(admin.Event)
	// Changed is called after upstreams were added, removed or replaced.
	Changed func()
	// Reconnected is called after the kubeconfig's connection parameters have
	// changed: they may lead to another cluster now.
	Reconnected func()
	// Observed is called when the state or the breaker of an upstream has changed.
	// The key is its gossip.UpstreamID.
	Observed func(key string)
	// SharesCA reports whether [SharesCA] is true for this cluster and another configured one.
	SharesCA func() bool
	// CredentialRefused is called when probes begin to omit a refused credential. It may be nil.
	CredentialRefused func()

	// Stalled returns the upstreams, of any cluster, at which a request has been waiting for response
	// headers for longer than the given duration.
	Stalled func(longer time.Duration) []*upstream.Upstream
	// Abandon sends the requests that wait for an upstream's response headers to other upstreams,
	// and returns their number.
	Abandon func(upstream string) (requests int)
	// MoveWatches moves the resumable watches of an upstream to other upstreams, and returns their
	// number.
	MoveWatches func(ctx context.Context, upstream string) (watches int)
	// EndStale resets an upstream's passthrough connections, moves or ends its watches, and returns how
	// many there were. Other requests continue. why is a sentence for the audit log.
	EndStale func(ctx context.Context, upstream, why string) (streams int)
	// ResetPassthrough resets an upstream's passthrough connections, and returns their number.
	ResetPassthrough func(ctx context.Context, upstream string) (connections int)
	// Cut aborts all requests to an upstream, apart from those connections.
	Cut func(ctx context.Context, upstream string)
	// Drain ends the watches and followed logs at an upstream at their next frame
	// boundary.
	Drain func(ctx context.Context, upstream string)
	// Removed ends the requests in flight at an upstream that is no longer configured with the given
	// [upstream.Upstream.Path]. ctx ends if it is added again.
	Removed func(ctx context.Context, upstream, path string)
}

// Cluster is one cluster's API servers. Its methods are safe for concurrent use.
type Cluster struct {
	name       string
	config     atomic.Pointer[config.Cluster]
	log        *zap.Logger
	metrics    *admin.Metrics
	series     *SeriesOwners
	hooks      Hooks
	dial       httpclient.DialFunc // nil for the default dialer
	personal   bool                // see [Options.Personal]
	credential string              // see [Options.Credential]

	// The sources of upstreams, and the member set that is built from them.
	kubeconfig *auth.Kubeconfig
	names      *discovery.Resolver
	discovery  *discovery.Finder
	hosts      hostDiscovery
	router     router
	members    memberSet
	cache      discovery.Cache

	// What is known about the upstreams.
	prober    prober
	tests     testread.Tester
	openWork  openwork.Mover
	identity  atomic.Pointer[identity] // written under memberSet.mu
	group     *health.Group
	pool      *balancer.Pool[*upstream.Upstream]
	groups    *apigroups.Table
	everReady atomic.Bool // some server has been READY since the start
	outage    outage
	failover  failoverLog
	explained atomic.Bool // see [Cluster.explainSticky]
	started   atomic.Pointer[time.Time]
	progress  broadcast // sent after each probe, change of state and discovery

	fetchFailed atomic.Pointer[time.Time] // when a fetch of the kubeconfig's credential last failed
	mismatchLog logthrottle.Throttle      // rate-limits Mismatched

	route       *forward.Cluster
	lostStreams lostStreams
	usage       usage
	status      stall.Query[admin.ClusterStatus]
	tasks       tasks
}

// New builds a cluster. It reads the kubeconfig, but opens no connection. After an error, nothing
// is left open.
func New(o Options) (*Cluster, error) {
	c := &Cluster{
		name: o.Config.Name, log: o.Log.With(zap.String("cluster", o.Config.Name)),
		metrics: o.Metrics, hooks: o.Hooks, dial: o.Dial, personal: o.Personal, groups: apigroups.New(),
		series: cmp.Or(o.Series, new(SeriesOwners)), credential: o.Credential,
	}
	c.config.Store(&o.Config)
	var err error
	if c.kubeconfig, err = c.openKubeconfig(o); err != nil {
		return nil, err
	}
	c.wireDiscovery(&o)
	c.hosts = hostDiscovery{cluster: c, wake: wake.NewSignal(), responded: make(chan struct{})}
	c.hosts.open()
	c.router = router{cluster: c, relay: o.Relay, wake: wake.NewSignal(), aborted: make(map[string]time.Time)}
	c.members = memberSet{cluster: c, drained: o.Drained}
	c.usage = usage{
		cluster: c, gate: o.Rest, inUse: o.InUse, key: o.Key, rarelyProbed: o.RarelyProbed,
		followsKubeconfig: o.followsKubeconfig(),
	}
	c.pool = balancer.NewPool[*upstream.Upstream](o.Config.Balancer, balancer.Options{
		OnBreaker: c.onBreaker, OnRebalance: c.onRebalance, OnFaster: c.onFaster,
		// A waiting request should not have to wait for the probe backoff of a DOWN server.
		StillWaiting: func() { c.ProbeNow("") },
		Random:       o.Random,
	})
	c.lostStreams.cluster = c
	c.route = newRoute(c)
	probes := health.HTTPProberOptions{
		TLS:         c.probeTLS,
		Dial:        dialForProbe,
		Authorize:   c.authorizeProbe,
		Reauthorize: c.reauthorizeProbe,
		UserAgent:   auth.UserAgent(o.Version) + " health",
		Via:         c.route.Mark.String(),
	}
	storageReads := probes
	storageReads.Dial = dialForStorageRead
	anonymous := health.HTTPProberOptions{TLS: c.anonymousTLS, Dial: dialForProbe, UserAgent: probes.UserAgent, Via: probes.Via}
	c.prober = prober{
		cluster: c, http: health.NewHTTPProber(probes), anonymous: health.NewHTTPProber(anonymous),
		storage: health.NewHTTPProber(storageReads),
	}
	c.group = health.NewGroup(o.Config.HealthCheck, &c.prober, health.Options{
		OnTransition: c.onTransition,
		OnProbe:      c.onProbe,
		OnSilence:    c.openWork.OnUnresponsive,
		OnReplaced:   c.onReplaced,
		OnStale:      c.openWork.OnLostEtcd,
		Standby:      func(id string) bool { return c.member(id).onStandby() },
		Waiting:      c.usage.stalledUpstreams,
		OnTrouble:    c.onTrouble,
		Unused:       c.usage.isUnused,
		Random:       o.Random,
		Pulse:        o.HealthPulse,
		Rest:         o.Rest,

		Passthrough:        c.passthroughActivity,
		OnResetPassthrough: c.openWork.ResetPassthrough,
	})
	c.wireTests()
	c.status = stall.Query[admin.ClusterStatus]{Read: c.readStatus, Beat: o.StatusPulse}
	c.kubeconfig.OnChange(c.onKubeconfigChange)
	if err := c.members.refresh(); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) openKubeconfig(o Options) (*auth.Kubeconfig, error) {
	return auth.OpenKubeconfig(auth.KubeconfigOptions{
		Load:      o.Config.Connection.Load,
		Files:     o.Config.Connection.Files,
		Log:       c.log,
		Name:      o.Credential,
		UserAgent: auth.UserAgent(o.Version),
		Trusted:   o.Config.Kubeconfig.Path != "", // a kubeconfig from a flag belongs to the user
		Follow:    o.followsKubeconfig(),
		Rest:      o.Rest,
		Login:     o.Config.Connection.Login,
		OnRefresh: c.onRefresh,

		SavedLogin: o.Config.Connection.SavedLogin,
	})
}

// Config returns the current configuration.
func (c *Cluster) Config() config.Cluster { return *c.config.Load() }

// ServerURL returns the URL of the kubeconfig's server.
func (c *Cluster) ServerURL() string { return c.kubeconfig.Endpoint().URL.String() }

// Route returns the data path's view of the cluster. The value stays the same for the cluster's
// whole life.
func (c *Cluster) Route() *forward.Cluster { return c.route }

var (
	kubeconfigWatchGuard = guard.At("kubeconfig watch")
	healthCheckGuard     = guard.At("health checks")
	breakerReportGuard   = guard.At("reports of circuit breakers")
	groupDiscoveryGuard  = guard.At("discovery of API groups")
	serverDiscoveryGuard = guard.At("discovery of API servers")
)

// Start begins the background work: probes, discovery, watching files.
// [Cluster.Close] ends it.
func (c *Cluster) Start(ctx context.Context) {
	c.takeSeries()
	ctx = c.tasks.start(ctx)
	c.started.Store(new(time.Now()))
	run := func(place *guard.Place, f func(context.Context)) {
		place.GoLoopIn(ctx, &c.tasks.all, func() { f(ctx) })
	}
	runLogged := func(place *guard.Place, f func(context.Context) error) {
		run(place, func(ctx context.Context) {
			if err := f(ctx); err != nil && ctx.Err() == nil {
				c.log.Error(place.Name()+" ended", zap.Error(err))
			}
		})
	}
	runLogged(kubeconfigWatchGuard, c.kubeconfig.Run)
	runLogged(healthCheckGuard, c.group.Run)
	runLogged(breakerReportGuard, c.pool.Run)
	runLogged(groupDiscoveryGuard, func(ctx context.Context) error {
		logError := func(err error) { c.log.Debug("cannot discover API groups", zap.Error(err)) }
		return c.groups.Run(ctx, c.hosts.get, 0, logError)
	})
	// The gate stops a loop in idle mode, and restarts it afterwards.
	run(serverDiscoveryGuard, func(ctx context.Context) { c.usage.gate.Run(ctx, c.discovery.Run) })
	run(serverDiscoveryGuard, c.hosts.run)
	if c.usage.gate != nil {
		run(healthCheckGuard, c.usage.run)
	}
	if c.router.relay != nil {
		run(routerGuard, c.router.run)
	}
	if c.names.Lookup != nil {
		run(serverDiscoveryGuard, func(ctx context.Context) { c.usage.gate.Run(ctx, c.names.Run) })
	}
}

// Close stops the background work and closes the connections. Requests in flight may finish.
func (c *Cluster) Close() {
	c.tasks.stop()
	c.kubeconfig.Close() // first, because a running exec plugin may still refresh the members
	c.members.close()
	c.status.Beat.End()
}

func (c *Cluster) member(id string) *member { return c.members.all()[id] }

func (c *Cluster) breaker(m *member) balancer.BreakerState {
	state, _ := c.pool.Breaker(m.upstream.ID)
	return state
}

// hasStreams reports whether an upstream has streams or passthrough connections.
func (c *Cluster) hasStreams(id string) bool {
	return c.hasPassthrough(id) ||
		slices.ContainsFunc(c.pool.Status(), func(m balancer.MemberStatus) bool { return m.ID == id && m.Streams > 0 })
}

// busy reports whether an upstream has requests.
func (c *Cluster) busy(id string) bool {
	return c.hasPassthrough(id) || slices.ContainsFunc(c.pool.Status(), func(m balancer.MemberStatus) bool {
		return m.ID == id && m.InFlight+m.Streams > 0
	})
}

// ProbeNow probes an upstream without waiting for its next turn. An empty id probes all upstreams.
func (c *Cluster) ProbeNow(id string) { c.group.ProbeNow(id) }

// probeIfStale probes an upstream if its last probe is at least maxAge old and none is in flight.
func (c *Cluster) probeIfStale(s health.Status, maxAge time.Duration, now time.Time) {
	if probing, _ := c.group.Contact(s.ID); probing.IsZero() && now.Sub(s.LastProbe) >= maxAge {
		c.group.ProbeNow(s.ID)
	}
}

// Probed reports whether an upstream was ever probed. Before that, its state is
// only assumed.
func (c *Cluster) Probed(id string) bool {
	s, _ := c.group.Status(id)
	return !s.LastProbe.IsZero()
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
