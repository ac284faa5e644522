package daemon

import (
	"context"
	"crypto/x509"
	"errors"
	"net/http"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/access/enforce"
	"github.com/kuberelay/kuberelay/internal/access/execsession"
	"github.com/kuberelay/kuberelay/internal/access/grant"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/access/revocation"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/webhook"
)

// decisions holds the components that make, store and enforce drains, revocations and access requests.
type decisions struct {
	*base
	store       *decision.Store
	enforcer    *enforce.Enforcer
	grants      *grant.Service
	revocations *revocation.Service
	webhook     *webhook.Notifier
	shells      *recording.Recorder // a revocation names the exec sessions that it has ended

	mayLackRevocations atomic.Bool // the state file was lost, and no peer has made up for that
}

// newDecisions opens the state file. Gossip does not exist yet, so the grants reach it through the
// enforcer.
func newDecisions(b *base, cs *clients) (*decisions, error) {
	store, err := b.openStore()
	if err != nil {
		return nil, err
	}
	d := &decisions{base: b, store: store, shells: cs.shells}
	d.webhook = d.newWebhook()
	d.enforcer = enforce.New(enforce.Options{
		Store: d.store, Access: &cs.access, Registry: &d.registry, Users: cs.users,
		Log: d.log, Pulse: d.pulse.Of(stuckDecisions), Event: d.events.Add, Replaced: d.noteLoss(),
		Recorder: cs.recorder,
	})
	d.grants = grant.New(grant.Options{
		Store: d.store, Access: &cs.access, Users: cs.users,
		Decide: d.enforcer.Decide, Commit: d.enforcer.Commit, Reapply: d.enforcer.Reapply,
		ExchangeSoon: func() { d.enforcer.Peers.ExchangeSoon() },
		Host:         func() string { return d.enforcer.Peers.Name() },
		Confirmed: func(ctx context.Context, target string) *admin.Hosts {
			return d.enforcer.Peers.Hosts(ctx, gossip.Grant, target, decision.Effect{})
		},
		Log: d.log, Pulse: d.pulse.Of(stuckDecisions), Event: d.events.Add,
		Notify: d.webhook.Send, NoticeLost: d.metrics.NoticeLost,
	})
	d.enforcer.Grants = d.grants
	d.revocations = revocation.New(d.enforcer, revocation.Options{
		Store: d.store, Access: &cs.access, Aliases: d.grants.Aliases, Owner: d.ownerOf,
		Certificate: func(name revocable.Name) (leaf, ca *x509.Certificate) { return new(d.recorded(name)).Chain() },
	})
	return d, nil
}

// ownerOf returns the client that has a token or the common name of a cutoff, or for which this host has issued a
// certificate; otherwise "".
func (d *decisions) ownerOf(name revocable.Name) string {
	cutoff, isCutoff := revocable.CutoffOf(name)
	owns := func(m identify.Match) bool {
		if isCutoff {
			return cutoff.Holder.Has(issued.CommonName(m))
		}
		return m.TokenSHA256 != "" && revocable.OfToken(m.TokenSHA256) == name
	}
	clients := d.current.Load().config.Clients
	for i := range clients {
		if slices.ContainsFunc(clients[i].Match, owns) {
			return clients[i].Name
		}
	}
	return d.recorded(name).Client
}

// recorded returns the certificate that has a name; the zero value if none is on record.
func (d *decisions) recorded(name revocable.Name) issued.Certificate {
	if name.Kind() != revocable.Certificate || d.options.ConfigFile == "" {
		return issued.Certificate{}
	}
	return issued.Find(filepath.Dir(d.options.ConfigFile), name)
}

func (d *decisions) newWebhook() *webhook.Notifier {
	o := webhook.Options{
		Config:    func() webhook.Config { return d.current.Load().config.Webhook },
		Log:       d.log.Named("webhook"),
		Transport: http.DefaultTransport.(*http.Transport).Clone(),
		Meter:     d.metrics,
		Lost:      func(text string) { d.event(admin.EventGrant, text) },
	}
	if d.initial.StateFile != "" {
		o.Keep = d.store.KeepNotices
		o.Kept = d.store.Snapshot().Notices
	}
	return webhook.New(o)
}

var (
	stateFileGuard    = guard.At("state file")
	clientExpiryGuard = guard.At("expired clients")
	grantExpiryGuard  = guard.At("grants on request")
	grantReportGuard  = guard.At("reports of grants on request")
	webhookGuard      = guard.At("webhook")
)

// start begins the background work.
func (d *decisions) start() {
	d.life.loop(stateFileGuard, d.store.Run)
	d.life.loop(clientExpiryGuard, func(ctx context.Context) { d.enforcer.WatchExpiry(ctx, d.pulse.Of(stuckRequests)) })
	d.life.loop(grantExpiryGuard, d.grants.WatchExpiry)
	d.life.loop(grantReportGuard, d.grants.RunReports)
	d.life.loop(webhookGuard, d.webhook.Run)
	d.life.loop(webhookGuard, d.grants.RunNotices)
}

// keepStateFile is [decision.Store.Keep]. If a backup has replaced the file, it first puts the backup's
// revocations into effect.
func (d *decisions) keepStateFile(ctx context.Context) (restored bool, err error) {
	if d.store.HasBackup() {
		if err := d.applyBackup(ctx); err != nil {
			return false, err
		}
	}
	d.followLoss()
	restored, err = d.store.Keep()
	if restored { // any write may have adopted a backup, even one that changes no access
		err = errors.Join(err, d.applyBackup(ctx))
	}
	return restored, err
}

func (d *decisions) applyBackup(ctx context.Context) error {
	return d.enforcer.Decide(ctx, func() error {
		d.store.AdoptBackup()
		d.enforcer.Peers.LogUnsent(d.enforcer.Commit())
		return nil
	})
}

// revoke carries out kuberelay revoke, whose response names the exec sessions that were ended.
func (d *decisions) revoke(ctx context.Context, o admin.RevokeOrder) (admin.Revoked, error) {
	return execsession.Revoke(d.shells, func() (admin.Revoked, error) { return d.revocations.Order(ctx, o) })
}

// handleSessions serves kuberelay sessions, from the directory that is configured now.
func (d *decisions) handleSessions(ctx context.Context, r admin.SessionRequest) (admin.SessionAnswer, error) {
	if r.Action != "end" { // even a revoked operator may end an exec session, which grants nothing
		if err := d.revocations.RefuseRevoked(ctx, r.Users, "read recordings"); err != nil {
			return admin.SessionAnswer{}, err
		}
	}
	all := execsession.Of(d.shells)
	if r.Person != "" && all.None(r) {
		var err error
		if r.Person, err = d.revocations.PersonName(ctx, r.Client, r.Person); err != nil {
			return admin.SessionAnswer{}, &admin.InvalidError{Err: err}
		}
	}
	return all.Answer(ctx, r)
}
