package daemon

import (
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/daemon/frontend"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/proxy"
)

// views are what the status shows of parts that have locks. Each is asked on its own: if one
// does not answer, the others are shown as they are now.
type views struct {
	inFlight stall.Query[admin.InFlightStatus]
	clients  stall.Query[[]admin.ClientStatus]
	shells   stall.Query[admin.Status]
	peers    stall.Query[admin.Status]
	events   stall.Query[[]admin.Event]

	credentials stall.Query[[]admin.CredentialStatus]
}

// Status is what /api/v1/status shows. It waits for no lock longer than a second: a part that
// does not answer is shown as it last was.
func (d *Daemon) Status() admin.Status {
	g := d.current.Load()
	inFlight, clients, peers, events := d.views.inFlight.Start(), d.views.clients.Start(), d.views.peers.Start(), d.views.events.Start()
	shells, credentials := d.views.shells.Start(), d.views.credentials.Start()
	clusters := make([]func() (admin.ClusterStatus, bool), 0, len(g.clusters))
	for _, c := range g.clusters {
		clusters = append(clusters, c.Status())
	}
	s, _ := peers()
	s.Version, s.StartedAt = d.options.Version, *d.started.Load()
	s.UptimeSeconds = int64(time.Since(s.StartedAt).Seconds())
	s.Draining, s.Stalled = d.stopping.Load(), d.faults.Status()
	s.DrainedSince = d.drainedSince()
	s.InFlight, _ = inFlight()
	s.Traffic = d.traffic.Status()
	if d.options.ConfigFile != "" {
		s.Config = d.reloads.Load().status(d.options.ConfigFile, g.hash)
		s.Config.NeedRestart, s.Config.ChangedAt = g.waiting, g.changedAt
	}
	for i, c := range g.clusters {
		status, _ := clusters[i]()
		status.Name = c.Config().Name // even if it has never answered
		s.Clusters = append(s.Clusters, status)
	}
	for _, l := range g.listeners {
		s.Listeners = append(s.Listeners, statusOf(l))
	}
	s.Credentials, _ = credentials()
	s.Certificates = wiring{d}.certificates()
	s.Issuers = issuersOf(d.access.Load())
	if g.audit != nil {
		s.Audit = &admin.AuditStatus{Blocks: g.audit.Blocks(), BlocksReads: g.audit.BlocksReads()}
		if err := g.audit.Healthy(); err != nil {
			s.Audit.Error = err.Error()
		}
	}
	s.Files = d.files.failing(s.Audit)
	if d.admin != nil {
		if err := d.admin.Err(); err != nil {
			s.AdminError = err.Error()
		}
	}
	s.Relay = d.relay.Status()
	s.WebhookError = d.webhook.Trouble()
	s.Grants = d.grants.Status()
	running, _ := shells()
	s.Shells, s.Recording = running.Shells, running.Recording
	s.Events, _ = events()
	s.Clients, _ = clients()
	s.ClientsTotal = len(s.Clients)
	return s
}

func (r *reloadState) status(file, hash string) *admin.ConfigStatus {
	s := &admin.ConfigStatus{File: file, Hash: hash, FileHash: r.hash, LoadedAt: r.loaded}
	if r.at.IsZero() {
		return s
	}
	s.LastReload = &admin.ReloadStatus{At: r.at, OK: r.err == nil}
	if r.err != nil {
		s.LastReload.Error = r.err.Error()
	}
	return s
}

func statusOf(l *frontend.Listener) admin.ListenerStatus {
	c := l.Config()
	s := admin.ListenerStatus{Name: c.Name, Address: l.Address(), Mode: string(c.Mode), Cluster: c.Cluster, TLS: c.TLS != nil, AdvertiseURL: c.AdvertiseURL}
	if addr := l.Addr(); addr != nil {
		s.Address = addr.String()
	}
	s.Connections, _ = l.Connections()
	for _, m := range c.Identify {
		s.Identify = append(s.Identify, string(m))
	}
	return s
}

// adminListener names the admin server among the listeners: none of them can have
// parentheses in its name.
const adminListener = "(admin)"

// connectionsOf is what the metrics show of the listeners' connections.
func connectionsOf(g *generation, operators *admin.Server) map[string]admin.Connections {
	if g == nil {
		return nil
	}
	all := make(map[string]admin.Connections, len(g.listeners)+1)
	if operators != nil {
		all[adminListener] = operators.Connections()
	}
	for _, l := range g.listeners {
		open, refused := l.Connections()
		all[l.Config().Name] = admin.Connections{Open: open, Refused: refused}
	}
	return all
}

// crlExpiries returns when the certificate revocation lists expire, for each listener that has any.
func crlExpiries(g *generation) map[string]time.Time {
	all := make(map[string]time.Time)
	if g != nil {
		for _, l := range g.listeners {
			if expires := l.RevocationsExpire(); !expires.IsZero() {
				all[l.Config().Name] = expires
			}
		}
	}
	return all
}

func clientsOf(a *proxy.Access) []admin.ClientStatus {
	now := time.Now()
	clients := make([]admin.ClientStatus, 0, len(a.Clients))
	listed := make(map[string]bool, len(a.Clients))
	add := func(c *proxy.Client) {
		listed[c.Name] = true
		u := c.Limiter.Usage()
		s := admin.ClientStatus{
			Name: c.Name, InFlight: int64(u.InFlight), Watches: int64(u.Watches), Upgrades: int64(u.Upgrades),
			Requests: c.Seen.Requests(), LastSeen: c.Seen.Last(),
		}
		if name := a.RevocationOf(c.Name, now); name != "" {
			s.Revoked, s.RevokedUntil = true, a.Revoked[name]
		}
		clients = append(clients, s)
	}
	for _, c := range a.Clients {
		add(c)
		if c.People != nil {
			for _, person := range c.People.All() {
				add(person)
			}
		}
	}
	for name, until := range a.Revoked { // persons who have not called lately, evidence, and clients that are gone
		if !listed[name] && (until.IsZero() || now.Before(until)) {
			clients = append(clients, admin.ClientStatus{Name: name, Revoked: true, RevokedUntil: until})
		}
	}
	return clients
}

func inFlight(r *proxy.Registry) admin.InFlightStatus {
	counts := r.Counts()
	return admin.InFlightStatus{
		Requests: int64(counts[""]), Watches: int64(counts["watch"]),
		Logs: int64(counts["log"]), Upgrades: int64(counts["upgrade"]),
	}
}
