package daemon

import (
	"context"
	"net"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/socketgroup"
	"github.com/kuberelay/kuberelay/internal/net/peercred"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/status/faults"
	"github.com/kuberelay/kuberelay/internal/status/observe"
	"github.com/kuberelay/kuberelay/proxy/passthrough"
)

// build creates the components in dependency order, and activates the first generation.
func (d *Daemon) build(cfg *config.Configuration, undo *cleanups) (err error) {
	d.faults = &faults.Reporter{Log: d.log, Metrics: d.metrics, Pulse: &d.pulse, Rest: d.life.rest, Event: d.events.Add}
	d.metrics.Stalled(d.faults.Stalled)
	d.operators.base = d.base
	d.clients = newClients(d.base)
	if d.decisions, err = newDecisions(d.base, d.clients); err != nil {
		return err
	}
	store := d.decisions.store
	enforcer := d.decisions.enforcer
	if d.host, err = newHost(d.base, d.decisions, d.operators.adminAddr); err != nil {
		return err
	}
	undo.add("gossip", d.host.peers.Stop)
	d.reloader = newReloader(d.base, d.host, enforcer, factories{
		clients:  d.clients,
		clusters: &clusterFactory{base: d.base, host: d.host, clients: d.clients, store: store, enforcer: enforcer},
		listeners: &listenerFactory{
			base: d.base, host: d.host, clients: d.clients, decisions: d.decisions,
			passed: passthrough.NewMetrics(d.metrics.Registry()),
		},
	})
	d.contexts = &keptContexts{base: d.base}
	d.reloader.contexts = d.contexts
	first, err := d.reloader.generate(cfg, nil, undo)
	if err != nil {
		return err
	}
	d.reloader.adopt(first, operator.Identity{})
	enforcer.Peers = d.host.peers // only now, because exchanging decisions needs a generation
	d.files = newFiles(d.base, d.clients.recorder, d.decisions, d.host.relay, &d.operators, d.contexts)
	d.status = &statusReporter{
		base: d.base, faults: d.faults, clients: d.clients, decisions: d.decisions, host: d.host,
		files: d.files, operators: &d.operators, reloads: d.reloader.state.Load, clientsByCluster: d.clientsByCluster,
	}
	d.status.connect()
	d.metrics.Host(d.hostState)
	if cfg.Admin.Address != "" {
		o := d.adminOptions()
		if socket := cfg.Admin.ControlSocket; socket != "" || d.options.ConfigFile != "" {
			o.InControlGroup = socketgroup.New(d.life.ctx, socket, o.Log).Has
		}
		if d.operators.admin, err = admin.New(cfg.Admin, o); err != nil {
			return err
		}
	}
	if address := cfg.Admin.MetricsAddress; address != "" {
		o := d.adminOptions()
		o.Source = "admin.metricsAddress"
		o.MetricsOnly = true
		o.Names = func() []string { return hostNames(d.current.Load().config) }
		if d.operators.scraped, err = admin.New(admin.Config{Address: address, Hosts: cfg.Admin.Hosts}, o); err != nil {
			return err
		}
	}
	if path := cfg.Admin.ControlSocket; path != "" {
		d.operators.control = &control{path: path, log: d.log, failed: d.life.fail}
		d.operators.control.server, err = admin.NewControl(d.controlOptions())
	}
	return err
}

// adminOptions are common to the admin server and the control socket.
func (d *Daemon) adminOptions() admin.Options {
	o := admin.Options{
		Status: d.Status, Ready: d.Ready, ClusterReady: d.clusterReady,
		Moving: d.Moving, Registry: d.metrics.Registry(), Log: d.log.Named("admin"),
	}
	if d.options.ConfigFile != "" {
		o.Source = "admin.address"
		o.Hosts = "admin.hosts"
	}
	return o
}

// controlOptions connects the commands of the control socket to the parts that carry them out.
func (d *Daemon) controlOptions() admin.ControlOptions {
	grants := d.decisions.grants
	enforcer := d.decisions.enforcer
	access := &d.clients.access
	return admin.ControlOptions{
		Options: d.adminOptions(),
		Operations: admin.Operations{
			Reload: d.reloader.reload, Compare: d.reloader.compare, LogLevel: d.reloader.setLogLevel,
			Order: d.decisions.revoke, CheckOrder: d.decisions.revocations.CheckOrder,
			Approve: grants.Approve, Deny: grants.Deny, Sessions: d.decisions.handleSessions, DrainHost: d.host.drain,
			LastChange: func() admin.Change { return d.reloader.state.Load().change },
			RemoveHost: func(ctx context.Context, host string, on bool) (admin.HostRemoval, error) {
				return enforcer.RemoveHost(ctx, d.current.Load().config.Host, host, on)
			},
			Drain: func(cluster, upstream string, on bool) (admin.DrainEffect, error) {
				return enforcer.OrderDrain(d.life.ctx, cluster, upstream, on)
			},
		},
		NameOfToken: func(text string) string { return access.Load().Directory.NameOfToken(text) },
		UserOfToken: func(text string) (string, error) { return access.Load().Directory.AccountOfToken(text) },
		Scrub:       func(text string) string { return access.Load().Directory.Scrub(text) },
		Intended:    func(o admin.Operated) error { return observe.BeforeOperation(access.Load().Audit, o) },
		Operated:    func(o admin.Operated) { observe.Operation(access.Load().Audit, o) },
		PeerUID: func(c net.Conn) (uint32, bool) {
			p := peercred.Of(c)
			return p.UID, p.Known
		},
	}
}
