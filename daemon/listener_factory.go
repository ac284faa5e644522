package daemon

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/frontend"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/status/observe"
	"github.com/kuberelay/kuberelay/internal/status/readiness"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/passthrough"
	"github.com/kuberelay/kuberelay/proxy/static"
)

// listenerFactory makes listeners, and the services that handle their connections.
type listenerFactory struct {
	*base
	host      *host
	clients   *clients
	decisions *decisions
	passed    *passthrough.Metrics
}

func (f *listenerFactory) newListener(cfg *config.Configuration, c config.Listener) *frontend.Listener {
	inherited := listen.SocketsFor(f.life.ctx, f.options.Inherited, c.Address, addressesOf(cfg))
	return frontend.New(c, frontend.Options{
		Log: f.log, Inherited: inherited, OptionalTLS: f.options.OptionalTLS, Full: proxy.AnswerFull, Failed: f.life.fail,
	})
}

// losesSocket reports whether a listener at systemd:NAME has a socket that a configuration gives to another one.
func (f *listenerFactory) losesSocket(cfg *config.Configuration, l *frontend.Listener) bool {
	if !strings.HasPrefix(l.Address(), "systemd:") {
		return false
	}
	all := addressesOf(cfg)
	return slices.ContainsFunc(l.Addrs(), func(bound net.Addr) bool { return listen.IsClaimed(f.life.ctx, bound, all) })
}

// addressesOf returns the addresses that may select inherited sockets: those of the listeners and the relay.
func addressesOf(cfg *config.Configuration) (all []string) {
	for i := range cfg.Listeners {
		all = append(all, cfg.Listeners[i].Address)
	}
	if relay := cfg.Gossip.Relay; relay.Enabled() {
		all = append(all, relay.BindAddress)
	}
	return all
}

// newService connects a listener to its cluster.
func (f *listenerFactory) newService(g *generation, c config.Listener, at *frontend.Listener) (*frontend.Service, error) {
	cluster := g.cluster(c.Cluster)
	if cluster == nil && c.Mode != config.Shared {
		return nil, fmt.Errorf("there is no cluster %q", c.Cluster)
	}
	if c.Mode.Passes() {
		return f.newPassthrough(g, c), nil
	}
	record := observe.NewRequests(c.Name, f.metrics, &f.latest, f.log, g.config.Log.AccessLog)
	o := proxy.Options{
		Name: c.Name, Registry: &f.registry, Owner: at, Now: func() *proxy.Handler {
			current, _ := at.Handler().(*proxy.Handler)
			return current
		},
		Observer: record, Log: f.log, KeepAlive: c.KeepAlive, Tracing: f.options.Tracing,
	}
	s := &frontend.Service{Config: c, Malformed: record.Malformed}
	s.EndCertificates = func(trusted func([]*x509.Certificate) bool) { f.decisions.enforcer.EndCertificates(c.Name, trusted) }
	if c.TLS != nil {
		var err error
		if s.Certificates, err = at.CertificatesOf(*c.TLS); err != nil {
			return nil, err
		}
	}
	if c.Mode == config.Shared {
		o.Shared = f.sharedOptions(c, at)
	} else if err := f.addSingleOptions(&o, c, cluster); err != nil {
		return nil, err
	}
	o.HostRemoved = f.host.peers.IsRemoved
	o.RetryWrites = c.RetryWrites
	o.ShouldReconnect = func(cluster string) bool {
		return f.host.reconnects.Due(&readiness.Listener{Config: c, Addr: at.Addr()}, cluster, time.Now())
	}
	handler := proxy.NewHandler(o)
	s.Handler = handler
	s.Drain = handler.Drain
	if c.Mode == config.Shared {
		s.Remove = func() { f.endRequestsAt(at) }
		return s, nil
	}
	s.EndRejected = handler.EndRejected
	s.Remove = func() {
		handler.Retire(errListenerRemoved)
		f.registry.End(f.life.ctx, flight.Anonymous(at), flight.Refuse(errListenerRemoved))
	}
	return s, nil
}

// endRequestsAt ends the requests of a retired listener. Its name may be in use at another address.
func (f *listenerFactory) endRequestsAt(l *frontend.Listener) {
	f.registry.RefuseIf(flight.Match{}, errListenerRemoved, func(r *flight.Request[*accesscontrol.Caller]) bool {
		return r.Listener == l
	})
}

// mintedFor is how long a token of kuberelay credential is valid. It is a string so
// that end-to-end tests can shorten it with -ldflags=-X.
var mintedFor = "10m"

// sharedOptions returns the access settings of a listener that identifies its clients.
func (f *listenerFactory) sharedOptions(c config.Listener, at *frontend.Listener) *accesscontrol.SharedOptions {
	s := &accesscontrol.SharedOptions{
		Access:  &f.clients.access,
		Cluster: c.Cluster,
		Hosts:   accesscontrol.DefaultHosts(c.Address),
		Peer:    frontend.PeerOf,

		GraphicalClients: c.GraphicalClients,

		Granting:  f.decisions.grants,
		Approving: f.decisions.grants,
	}
	if c.TLS != nil {
		s.Stale = at.Stale
	}
	if len(c.Hosts) > 0 {
		s.Hosts = accesscontrol.CleanHosts(c.Hosts)
	}
	f.addHosts(s, c)
	if slices.Contains(c.Identify, identify.UID) { // only connections to a Unix socket have a uid
		lifetime, _ := time.ParseDuration(mintedFor) // zero if malformed: tokens then expire at once
		s.Mint = func(client string, uid uint32) (string, time.Time) {
			return f.clients.minter.Mint(client, uid, lifetime)
		}
	}
	return s
}

// addSingleOptions adds the access settings of a single listener, which are kubectl proxy's.
func (f *listenerFactory) addSingleOptions(o *proxy.Options, c config.Listener, to *cluster.Cluster) error {
	o.Cluster = to.Route()
	o.APIPrefix = c.APIPrefix
	o.AppendServerPath = c.AppendServerPath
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
			f.log.Warn("cannot serve the static files yet", zap.Error(err))
		}
		o.Static = files
		o.StaticPrefix = c.StaticPrefix
	}
	return nil
}

// addHosts lets a shared listener tell its clients about this host and the others, and how people log in.
func (f *listenerFactory) addHosts(s *accesscontrol.SharedOptions, c config.Listener) {
	own := ""
	if u, err := hosts.ParseURL(c.AdvertiseURL); err == nil {
		own = u.String()
		s.Hosts = append(s.Hosts, accesscontrol.CleanHosts([]string{u.Hostname()})...)
	}
	if name := hosts.SharedHost(c.SharedName); name != "" {
		s.Hosts = append(s.Hosts, name)
	}
	s.List = func() hosts.List {
		if f.life.stopping.Load() {
			return f.host.peers.Serving(c.Name, "")
		}
		return f.host.peers.Serving(c.Name, own)
	}
	s.Report = func(cluster string) hosts.Report { return f.host.report(c.Name, cluster) }
	s.Reopened = f.host.moves.Reopened
	if c.TLS != nil && slices.Contains(c.Identify, identify.OIDC) {
		s.Enrolling = &loginService{current: &f.current, peers: f.host.peers, listener: c}
	}
}

// newPassthrough connects a listener of mode passthrough or connect to its cluster.
func (f *listenerFactory) newPassthrough(g *generation, c config.Listener) *frontend.Service {
	g.fresh.series = append(g.fresh.series, func() { f.passed.Prepare(c.Name) })
	return frontend.Passing(c, &passthrough.Settings{
		Listener: c.Name, Connect: c.Mode == config.Connect, Cluster: g.cluster(c.Cluster).Passthrough(),
		Allowed: c.Allowed(), PerAddress: cmp.Or(c.MaxConnectionsPerAddress, config.DefaultMaxConnectionsPerAddress),
		Listeners:  func() []net.Addr { return g.addrsServing(c.Cluster) },
		KeepAlive:  c.KeepAlive,
		DrainLimit: g.config.Grace / 2, // a connection that never pauses is closed before the stop would fail
		AccessLog:  g.config.Log.AccessLog, Metrics: f.passed, Track: passthrough.In(&f.registry),
		HostRemoved: f.host.peers.IsRemoved,
	})
}
