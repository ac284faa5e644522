package daemon

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/credcheck"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/peering"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
	"github.com/kuberelay/kuberelay/internal/status/readiness"
)

// Ready returns nil if a load balancer should send the clients of every cluster to this host. Each
// cluster then has a usable API server, the host can serve at least one of that cluster's clients,
// it is not drained, and [Daemon.Stop] has not been called.
func (d *Daemon) Ready() error {
	g := d.current.Load()
	return d.readyCheck(g).err(g.clusters...)
}

// clusterReady is [Daemon.Ready] for this host and one cluster, whatever the state of the others.
func (d *Daemon) clusterReady(name string) error {
	g := d.current.Load()
	c := g.cluster(name)
	if c == nil {
		missing := &admin.NotFoundError{Kind: "cluster", Name: name}
		for _, other := range g.clusters {
			missing.Have = append(missing.Have, other.Config().Name)
		}
		return missing
	}
	return d.readyCheck(g).err(c)
}

// readyCheck has the state that the readiness of all clusters depends on, at one moment.
type readyCheck struct {
	stopping bool
	hostErr  error
	clients  *readiness.Host
}

func (d *Daemon) readyCheck(g *generation) readyCheck {
	check := readyCheck{
		stopping: d.life.stopping.Load(),
		hostErr:  d.hostFailure(g),
		clients:  d.clients.readiness(g, d.files.brokenSockets()),
	}
	if !d.host.drainedSince().IsZero() {
		check.hostErr = errors.Join(check.hostErr, errHostDrained)
	}
	return check
}

// err returns the result of /readyz for some clusters.
func (r readyCheck) err(clusters ...*cluster.Cluster) error {
	if r.stopping {
		return errStopping
	}
	errs := []error{r.hostErr}
	for _, c := range clusters {
		errs = append(errs, r.clients.Err(c.Config().Name), c.Ready())
	}
	return errors.Join(errs...)
}

// hostFailure returns what keeps this host from serving any cluster, or nil.
func (d *Daemon) hostFailure(g *generation) error {
	if d.host.peers.IsRemoved() {
		return peering.ErrRemoved
	}
	return d.auditFailure(g)
}

// auditFailure returns an error if requests are refused because the audit log cannot be written.
func (d *Daemon) auditFailure(g *generation) error {
	isShared := func(l config.Listener) bool { return l.Mode == config.Shared }
	switch {
	case d.faults.Stalled()[stuckAudit]:
		return errors.New("the audit log's disk does not respond")
	case g.audit.Blocks() && slices.ContainsFunc(g.config.Listeners, isShared):
		return g.audit.Healthy()
	}
	return nil
}

// hostState reports, for [admin.Metrics.Host], which clusters this host can serve and whether it is
// drained. It ignores the health of the API servers, which has its own metrics.
func (d *Daemon) hostState() (able map[string]bool, drained bool) {
	g := d.current.Load()
	failure := d.hostFailure(g)
	state := d.clients.readiness(g, d.files.brokenSockets())
	able = make(map[string]bool, len(g.clusters))
	for _, c := range g.clusters {
		name := c.Config().Name
		able[name] = failure == nil && state.Err(name) == nil
	}
	return able, !d.host.drainedSince().IsZero()
}

// clientsByCluster returns what this host knows about the clients of each cluster. Unlike hostState, it ignores what
// only sends clients elsewhere: an unready host may still serve those that arrive.
func (d *Daemon) clientsByCluster() map[string]diagnosis.Clients {
	g := d.current.Load()
	failure := d.hostFailure(g)
	state := d.clients.readiness(g, d.files.brokenSockets())
	all := make(map[string]diagnosis.Clients, len(g.clusters))
	for _, c := range g.clusters {
		name := c.Config().Name
		all[name] = diagnosis.Clients{Err: errors.Join(failure, state.OutageErr(name)), ShareKubeconfig: state.AllUseKubeconfig(name)}
	}
	return all
}

// readiness collects the state that decides which clients this host can serve.
func (cs *clients) readiness(g *generation, brokenSockets []filestate.Report) *readiness.Host {
	now := time.Now()
	access := cs.access.Load()
	h := &readiness.Host{
		Config: g.config, GrantIndex: g.grantIndex, Now: now,
		Revoked:       func(client string) bool { return access.RevocationOf(client, now) != "" },
		CredentialErr: func(grant *config.Grant) error { return cs.grantFailure(g, grant) },
	}
	for _, r := range brokenSockets {
		h.Sockets = errors.Join(h.Sockets, fmt.Errorf("socket %s: %w", r.Path, r.Err))
	}
	for _, l := range g.listeners {
		expires, _ := l.Expiries()
		addr := l.Addr()
		broken := addr != nil && slices.ContainsFunc(brokenSockets, func(r filestate.Report) bool { return r.Path == addr.String() })
		h.AddListener(&readiness.Listener{Config: l.Config(), Addr: addr, Expires: expires.Expires, Broken: broken})
	}
	for _, issuer := range access.Directory.Issuers() {
		if s := issuer.State(); s.Keys == 0 {
			h.Keyless = append(h.Keyless, s.URL)
		}
	}
	return h
}

// grantFailure returns why a request with a grant's credential would fail, or nil. It fetches no credential. The
// error names no file or command, because /readyz needs no authentication.
func (cs *clients) grantFailure(g *generation, grant *config.Grant) error {
	if c := g.cluster(grant.Cluster); !grant.KubeconfigUser {
		if err := readiness.NeverSent(grant.Credential, new(c.Config()), c.ServerURL()); err != nil {
			return err
		}
	}
	if c, err := g.unavailableCredential(grant); err != nil {
		err = fmt.Errorf("the credential %s %s", c.config.Name, unavailable.ReasonOf(err))
		return &readiness.ClusterError{Cluster: grant.Cluster, Err: err}
	}
	use := credcheck.Use{Credential: grant.Credential, Cluster: grant.Cluster}
	return cs.refusals.Err(use, grant.Impersonate.User != "")
}

// suspectCredential has a credential of a cluster's clients checked, because that of its health checks is refused. Both
// are often the same token, and no client may send a request for hours.
func (cs *clients) suspectCredential(cluster string) {
	if credential := cs.nextCredential(cluster); credential != "" {
		cs.refusals.MarkSuspect(credcheck.Use{Credential: credential, Cluster: cluster})
	}
}

// nextCredential implements [credcheck.Options.Next].
func (cs *clients) nextCredential(cluster string) string {
	g := cs.current.Load()
	grant := cs.readiness(g, nil).Grants(cluster).Usable
	if grant == nil || g.credentialOf(grant) == nil {
		return ""
	}
	return grant.Credential
}
