package daemon

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/enforce"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/kube/pin"
	"github.com/kuberelay/kuberelay/internal/run/idle"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// clusterFactory makes clusters and credentials, and connects them to the rest of the daemon.
type clusterFactory struct {
	*base
	host     *host
	clients  *clients
	store    *decision.Store
	enforcer *enforce.Enforcer
	series   cluster.SeriesOwners
}

func (f *clusterFactory) newCluster(c config.Cluster, whole *config.Configuration) (*cluster.Cluster, error) {
	name := c.Name
	var made *cluster.Cluster // set before any of the funcs below is called
	at := func(upstream string) flight.Match { return flight.AtUpstream(made.Route(), upstream) }
	personal := f.options.isPersonal(whole)
	rest := f.life.rest
	key := ""
	if rest != nil {
		key = whole.Listeners[0].Name
	} else if personal {
		rest = &idle.Gate{Watched: true}
	}
	c.Connection.Load = f.pinned(c, func() string {
		uid, _ := made.UID()
		return uid
	}, rest)
	made, err := cluster.New(cluster.Options{
		Config: c, Log: f.log, Metrics: f.metrics, Series: &f.series, Version: f.options.Version,
		Credential: f.options.kubeconfigCredential(name),
		Drained:    f.store.Drained(name),
		Personal:   personal, RarelyProbed: personal && hasDefaultIntervals(&c),
		Rest: rest, Key: key, InUse: func() bool { return f.registry.Uses(made.Route()) },
		Dial: f.options.Dial, Lookup: f.options.Lookup, Random: f.options.Random, Relay: f.host.throughPeers(),
		Directory:   f.options.CacheDirectory,
		HealthPulse: f.pulse.Of(stuckHealth + name),
		StatusPulse: f.pulse.Of(stuckStatus).Beat("cluster " + name),
		Hooks: cluster.Hooks{
			Event:       f.events.Add,
			Changed:     f.enforcer.UpdatePeers,
			Reconnected: func() { f.current.Load().dropTokensOf(name) },
			Observed:    f.host.peers.Observe,
			SharesCA: func() bool {
				return slices.ContainsFunc(f.current.Load().clusters, func(other *cluster.Cluster) bool {
					return cluster.SharesCA(made, other)
				})
			},
			CredentialRefused: func() { f.clients.suspectCredential(name) },
			Stalled:           f.registry.Stalled,
			Abandon: func(upstream string) int {
				return f.registry.End(f.life.ctx, at(upstream), flight.Abandon)
			},
			MoveWatches: func(ctx context.Context, upstream string) int {
				return f.registry.MoveWatches(ctx, at(upstream))
			},
			EndStale: func(ctx context.Context, upstream, why string) int {
				ended := &flight.EndedError{Reason: flight.CloseDown, Message: why, Moves: true}
				return f.registry.End(ctx, at(upstream), flight.Stale(ended))
			},
			Cut: func(ctx context.Context, upstream string) {
				f.registry.End(ctx, at(upstream).Passthrough(false), flight.Cut)
			},
			ResetPassthrough: func(ctx context.Context, upstream string) int {
				return f.registry.End(ctx, at(upstream).Passthrough(true), flight.Cut)
			},
			Drain: func(ctx context.Context, upstream string) {
				f.registry.End(ctx, at(upstream), flight.Drain(enforce.ErrDrained))
			},
			Removed: func(ctx context.Context, upstream, path string) { f.retireServer(ctx, at(upstream).Path(path)) },
		},
	})
	return made, err
}

// pinned returns the function through which a running cluster reads its kubeconfig. uid returns the
// cluster's UID, and is not called for the first load.
func (f *clusterFactory) pinned(c config.Cluster, uid func() string, gate *idle.Gate) func() (*rest.Config, error) {
	if c.Connection.Load == nil {
		return nil // cluster.New returns an error then
	}
	log := f.log.With(zap.String("cluster", c.Name))
	kept := pin.NewCluster(pin.Options{
		Load: warnOfIgnoredHooks(c.Connection.Load, log), Follow: !c.Connection.Pinned, UID: uid,
		Resting: func() bool { return gate.Resting() && !gate.Closed() }, // with the gate closed, only requests call Load
		Dial:    f.options.Dial, UserAgent: auth.UserAgent(f.options.Version), Log: log,
	})
	return func() (*rest.Config, error) { return kept.Load(f.life.ctx) }
}

// retireServer ends the requests at an API server that a reload or a changed kubeconfig has removed:
// watches and followed logs now, and whatever else is left after the grace time. ctx ends if the
// server is configured again.
func (f *clusterFactory) retireServer(ctx context.Context, at flight.Match) {
	grace, cancel := context.WithTimeout(ctx, f.current.Load().config.Grace)
	defer cancel()
	poll(grace, time.Second, func() bool {
		f.registry.End(grace, at, flight.Drain(errServerDraining))
		return false // a request that was sent before the reload may still become a watch
	})
	if ctx.Err() == nil {
		f.registry.End(ctx, at, flight.Refuse(errServerGraceOver))
	}
}

func (f *clusterFactory) newCredential(c auth.CredentialConfig, awaitFiles bool) (*credential, error) {
	made := &credential{config: c, log: f.log.Named("credential"), event: f.events.Add, metrics: f.metrics}
	var err error
	made.live, err = auth.OpenCredential(auth.CredentialOptions{
		Config: c, Log: made.log, OnRefresh: made.refreshed, AwaitFiles: awaitFiles,
		Post: func(ctx context.Context, cluster, credential, path string, body []byte) (source.Answer, error) {
			return f.current.Load().post(ctx, cluster, credential, path, body)
		},
	})
	return made, err
}

// kubeconfigCredential returns the name, in logs and metrics, of the credential in a cluster's kubeconfig.
// The prefix prevents a clash with a configured credential. kuberelay proxy has no configured credentials,
// and so needs no prefix.
func (o *Options) kubeconfigCredential(cluster string) string {
	if o.ConfigFile == "" {
		return cluster
	}
	return "kubeconfig/" + cluster
}
