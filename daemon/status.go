package daemon

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/access/execsession"
	"github.com/kuberelay/kuberelay/internal/cred/oidcclient"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/frontend"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
	"github.com/kuberelay/kuberelay/internal/status/faults"
	"github.com/kuberelay/kuberelay/internal/status/traffic"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// statusReporter collects the status of the other parts, for the status document and the metrics.
type statusReporter struct {
	*base
	faults    *faults.Reporter
	clients   *clients
	decisions *decisions
	host      *host
	files     *files
	operators *operators
	reloads   func() *reloadState

	clientsByCluster func() map[string]diagnosis.Clients

	views   views
	traffic traffic.History
}

// views read the status of parts that have locks. Each part is asked separately, so that one that is
// stuck does not delay the others.
type views struct {
	inFlight stall.Query[admin.InFlightStatus]
	clients  stall.Query[[]admin.ClientStatus]
	shells   stall.Query[admin.Status]
	peers    stall.Query[admin.Status]
	events   stall.Query[[]admin.Event]

	credentials stall.Query[[]admin.CredentialStatus]
	expiring    stall.Query[[]admin.ExpiringStatus]
	decisions   stall.Query[admin.DecisionsStatus]
	notices     stall.Query[int]
	readiness   stall.Query[map[string]diagnosis.Clients]
}

// connect sets up the views, and registers the metrics that are computed at each scrape.
func (r *statusReporter) connect() {
	v := &r.views
	p := r.pulse.Of(stuckStatus)
	access := &r.clients.access
	v.inFlight.Read = func() admin.InFlightStatus { return inFlight(&r.registry) }
	v.inFlight.Beat = p.Beat("requests in flight")
	v.clients.Read = func() []admin.ClientStatus { return clientsOf(access.Load()) }
	v.clients.Beat = p.Beat("clients")
	v.shells.Read = func() admin.Status { return execsession.Status(r.clients.shells) }
	v.shells.Beat = p.Beat("shells")
	v.peers.Read = r.host.peersStatus
	v.peers.Beat = p.Beat("peers")
	v.events.Read = r.events.Latest
	v.events.Beat = p.Beat("events")
	v.credentials.Read = r.credentials
	v.credentials.Beat = p.Beat("credentials")
	v.expiring.Read = r.expiring
	v.expiring.Beat = p.Beat("expiring credentials")
	v.decisions.Read = r.countDecisions
	v.decisions.Beat = p.Beat("decisions")
	v.notices.Read = r.decisions.webhook.Waiting
	v.notices.Beat = p.Beat("webhook notices")
	v.readiness.Read = r.clientsByCluster
	v.readiness.Beat = p.Beat("readiness")

	r.metrics.Gauges(r.gauges)
	r.metrics.Connections(r.connections)
	r.metrics.Issuers(r.issuers)
	r.metrics.Revocations(r.crlExpiries)
	r.metrics.Files(r.files.all)
	r.metrics.Expiries(r.certificates, func() []admin.CredentialStatus {
		all, _ := v.credentials.Get()
		return all
	})
	r.metrics.ClientExpiries(func() []admin.ExpiringStatus {
		all, _ := v.expiring.Get()
		return all
	})
}

func (r *statusReporter) countDecisions() admin.DecisionsStatus {
	if !r.initial.Gossip.Enabled() { // there is no limit
		return admin.DecisionsStatus{}
	}
	return admin.DecisionsStatus{Active: r.decisions.store.Snapshot().Active(time.Now()), Limit: wire.MaxDecisions}
}

// report implements [Daemon.Status].
func (r *statusReporter) report() admin.Status {
	g := r.current.Load()
	inFlight := r.views.inFlight.Start()
	clients := r.views.clients.Start()
	peers := r.views.peers.Start()
	events := r.views.events.Start()
	shells := r.views.shells.Start()
	credentials := r.views.credentials.Start()
	expiring := r.views.expiring.Start()
	decided := r.views.decisions.Start()
	readiness := r.views.readiness.Start()
	clusters := r.clusters(g)
	s, _ := peers()
	s.Version = r.options.Version
	s.StartedAt = *r.life.started.Load()
	s.UptimeSeconds = int64(time.Since(s.StartedAt).Seconds())
	s.Draining = r.life.stopping.Load()
	s.Stalled = r.faults.Status()
	s.DrainedSince = r.host.drainedSince()
	s.InFlight, _ = inFlight()
	s.Traffic = r.traffic.Status()
	if r.options.ConfigFile != "" {
		s.Config = r.reloads().status(r.options.ConfigFile, g.hash)
		s.Config.NeedRestart = g.waiting
		s.Config.Unsafe = unsafeSettings(g.config)
		s.Config.KeptContexts = keptContextStatus(g.config.KeptContexts)
		s.Config.ChangedAt = g.changedAt
		if h := g.config.Host; h != nil {
			s.Config.HostFile = h.Path
		}
	}
	s.Clusters = clusters()
	for _, l := range g.listeners {
		s.Listeners = append(s.Listeners, statusOf(l))
	}
	s.Credentials, _ = credentials()
	s.Credentials = r.files.nextStart.Describe(s.Credentials)
	clientsOfCluster, _ := readiness()
	for i, c := range s.Clusters {
		s.Clusters[i].Outage = diagnosis.Outage(c, s.Credentials, clientsOfCluster[c.Name])
	}
	s.Certificates = r.certificates()
	s.Issuers = r.issuers()
	if g.audit != nil {
		s.Audit = &admin.AuditStatus{Blocks: g.audit.Blocks(), BlocksReads: g.audit.BlocksReads()}
		if err := g.audit.Healthy(); err != nil {
			s.Audit.Error = err.Error()
		}
	}
	s.Files = r.files.failing(s.Audit)
	s.StateLost = r.files.stateLoss()
	if r.operators.admin != nil {
		if err := r.operators.admin.Err(); err != nil {
			s.AdminError = err.Error()
		}
	}
	s.Relay = r.host.relay.Status()
	s.WebhookError = r.decisions.webhook.Trouble()
	s.Grants, s.SuspendedGrants = r.decisions.grants.StatusWithSuspended()
	running, _ := shells()
	s.Shells = running.Shells
	s.Recording = running.Recording
	s.Events, _ = events()
	s.Clients, _ = clients()
	s.ClientsTotal = len(s.Clients)
	for _, c := range s.Clients {
		if c.Revoked {
			s.RevokedTotal++
		}
	}
	s.Expiring, _ = expiring()
	s.Decisions, _ = decided()
	return diagnosis.WithProblems(s, time.Now())
}

// unsafeSettings returns the value of [admin.ConfigStatus.Unsafe].
func unsafeSettings(cfg *config.Configuration) (texts []string) {
	const most = 20
	for _, problem := range cfg.UnsafeSettings[:min(len(cfg.UnsafeSettings), most)] {
		texts = append(texts, problem.Error())
	}
	return texts
}

// clusters begins to read the status of all clusters at once, and returns a func that waits for it.
func (r *statusReporter) clusters(g *generation) (wait func() []admin.ClusterStatus) {
	pending := make([]func() (admin.ClusterStatus, bool), 0, len(g.clusters))
	for _, c := range g.clusters {
		pending = append(pending, c.Status())
	}
	return func() (all []admin.ClusterStatus) {
		for i, c := range g.clusters {
			status, _ := pending[i]()
			status.Name = c.Config().Name // even if it has never responded
			status.Failing = r.failing(&status)
			status.LatestRequests = diagnosis.LatestRequests(status, r.latest.Ages(status.Name), time.Now())
			all = append(all, status)
		}
		return all
	}
}

// failing reports whether a cluster's requests fail. Failures before a server's recovery are ignored.
func (r *statusReporter) failing(c *admin.ClusterStatus) bool {
	after := time.Now().Add(-2 * time.Minute)
	for i := range c.Upstreams {
		if u := &c.Upstreams[i]; u.State == admin.StateReady && u.Since.After(after) {
			after = u.Since
		}
	}
	return r.metrics.Failing(c.Name, after)
}

func (r *reloadState) status(file, hash string) *admin.ConfigStatus {
	if absolute, err := filepath.Abs(file); err == nil { // a command does not know this process's working directory
		file = absolute
	}
	s := &admin.ConfigStatus{File: file, Hash: hash, FileHash: r.hash, FileVersions: r.versions, LoadedAt: r.loaded}
	if r.at.IsZero() {
		return s
	}
	s.LastReload = &admin.ReloadStatus{At: r.at, OK: r.err == nil}
	if r.err != nil {
		s.LastReload.Error = r.err.Error()
		s.LastReload.NeedsRestart = new(errors.Is(r.err, configdiff.ErrNeedsRestart))
	}
	return s
}

func statusOf(l *frontend.Listener) admin.ListenerStatus {
	c := l.Config()
	s := admin.ListenerStatus{
		Name: c.Name, Address: l.Address(), Mode: string(c.Mode),
		Cluster: c.Cluster, TLS: c.TLS != nil, AdvertiseURL: c.AdvertiseURL,
	}
	if addr := l.Addr(); addr != nil {
		s.Address = addr.String()
	}
	s.Connections, _ = l.Connections()
	for _, m := range c.Identify {
		s.Identify = append(s.Identify, string(m))
	}
	return s
}

// adminListener is the admin server's name in the metrics of connections. No listener can have
// parentheses in its name.
const adminListener = "(admin)"

// connections returns the numbers of connections, by listener.
func (r *statusReporter) connections() map[string]admin.Connections {
	g := r.current.Load()
	all := make(map[string]admin.Connections, len(g.listeners)+1)
	if r.operators.admin != nil {
		all[adminListener] = r.operators.admin.Connections()
	}
	for _, l := range g.listeners {
		open, refused := l.Connections()
		all[l.Config().Name] = admin.Connections{Open: open, Refused: refused}
	}
	return all
}

func clientsOf(a *accesscontrol.Access) []admin.ClientStatus {
	now := time.Now()
	clients := make([]admin.ClientStatus, 0, len(a.Clients))
	listed := make(map[string]bool, len(a.Clients))
	add := func(c *accesscontrol.Client) {
		listed[c.Name] = true
		u := c.Limiter.Usage()
		s := admin.ClientStatus{
			Name: c.Name, InFlight: int64(u.InFlight), Watches: int64(u.Watches), Upgrades: int64(u.Upgrades),
			Requests: c.Seen.Requests(), LastSeen: c.Seen.Last(),
		}
		if name := a.RevocationOf(c.Name, now); name != "" {
			s.Revoked = true
			s.RevokedUntil = a.Revoked.Until[name]
			if name == c.Name {
				s.Covers = a.Revoked.Records[name].Text()
			} else {
				s.RevokedAs = name
			}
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
	for name, until := range a.Revoked.Until { // adds revoked client credentials, inactive people and removed clients
		if !listed[name] && (until.IsZero() || now.Before(until)) {
			clients = append(clients, admin.ClientStatus{
				Name: name, Revoked: true, RevokedUntil: until,
				Covers: a.Revoked.Records[name].Text(), Owner: revocable.Owner(a.Revoked.Records[name]),
			})
		}
	}
	return clients
}

func inFlight(r *accesscontrol.Registry) admin.InFlightStatus {
	counts := r.Counts()
	return admin.InFlightStatus{
		Requests: int64(counts[""]), Watches: int64(counts["watch"]),
		Logs: int64(counts["log"]), Upgrades: int64(counts["upgrade"]),
	}
}

// issuers returns the state of the OpenID Connect issuers in force.
func (r *statusReporter) issuers() (all []admin.IssuerStatus) {
	for _, issuer := range r.clients.access.Load().Directory.Issuers() {
		s := issuer.State()
		status := admin.IssuerStatus{URL: s.URL, Keys: s.Keys, FetchedAt: s.Fetched.UTC(), ExpiresAt: s.Expires.UTC()}
		if s.Err != nil {
			status.Error = s.Err.Error()
			status.Cause = oidcclient.Cause(s.Err)
		}
		all = append(all, status)
	}
	return all
}
