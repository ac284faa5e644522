package daemon

import (
	"context"
	"net/http"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/daemon/enforce"
	"github.com/kuberelay/kuberelay/internal/daemon/grant"
	"github.com/kuberelay/kuberelay/internal/daemon/revocation"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/webhook"
)

// connectDecisions opens the state file, and makes the parts that decide and enforce drains,
// revocations and grants on request. d.peers does not exist yet: the funcs read it when they run.
func (w wiring) connectDecisions(stateFile string) (err error) {
	d := w.d
	if d.store, err = decision.Open(stateFile, d.log, d.pulse.Of(stuckState)); err != nil {
		return err
	}
	w.noteHostDrain()
	d.webhook = w.newWebhook(d.store, stateFile != "")
	d.enforcer = enforce.New(enforce.Options{
		Store: d.store, Access: &d.access, Registry: &d.registry, Users: d.users,
		Metrics: d.metrics, Log: d.log, Pulse: d.pulse.Of(stuckDecisions), Event: d.events.Add,
	})
	d.grants = grant.New(grant.Options{
		Store: d.store, Access: &d.access, Users: d.users,
		Decide: d.enforcer.Decide, Commit: d.enforcer.Commit, Reapply: d.enforcer.Reapply,
		ExchangeSoon: func() { d.peers.ExchangeSoon() },
		Host:         func() string { return d.peers.Name() },
		Confirmed: func(ctx context.Context, target string) *admin.Hosts {
			return d.peers.Hosts(ctx, gossip.Grant, target, decision.Effect{})
		},
		Log: d.log, Pulse: d.pulse.Of(stuckDecisions), Event: d.events.Add, Notify: d.webhook.Send, NoticeLost: d.metrics.NoticeLost,
	})
	d.enforcer.Grants = d.grants
	d.revocations = revocation.New(d.enforcer, revocation.Options{Store: d.store, Access: &d.access, Aliases: d.grants.Aliases})
	return nil
}

func (w wiring) newWebhook(store *decision.Store, saves bool) *webhook.Notifier {
	d := w.d
	o := webhook.Options{
		Config:    func() webhook.Config { return d.current.Load().config.Webhook },
		Log:       d.log.Named("webhook"),
		Transport: http.DefaultTransport.(*http.Transport).Clone(),
		Meter:     d.metrics,
		Lost:      func(text string) { d.events.Add(admin.Event{Kind: admin.EventGrant, Text: text}) },
	}
	if saves {
		o.Keep, o.Kept = store.KeepNotices, store.Snapshot().Notices
	}
	return webhook.New(o)
}
