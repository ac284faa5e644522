package daemon

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/daemon/decision"
	"github.com/kuberelay/kuberelay/internal/daemon/webhook"
	"github.com/kuberelay/kuberelay/proxy"
)

// grantTick is how often grants are checked for their end.
const grantTick = 250 * time.Millisecond

// grants are those on request: who has requested what, and what is in effect. All but now,
// refused and turns is guarded by decisions.deciding.
type grants struct {
	decisions *decisions
	notify    func(webhook.Notice)
	notices   chan decision.Step // for the webhook, which does not wait for the audit log
	steps     chan decision.Step // to be reported
	born      time.Time          // with the clock that cannot be set
	ledger    decision.Ledger
	begun     bool // what was in effect before the start is no news
	turns     *turns
	now       atomic.Pointer[[]decision.Grant]
	refused   atomic.Pointer[[]refusal] // the latest, oldest first
}

// onRequest are the grants of the configuration that have to be requested, by client.
func onRequest(cfg *config.Configuration) map[string][]decision.OnRequest {
	all := make(map[string][]decision.OnRequest)
	for i := range cfg.Clients {
		c := &cfg.Clients[i]
		for _, g := range c.Grants {
			if o := g.OnRequest; o != nil {
				all[c.Name] = append(all[c.Name], decision.OnRequest{Cluster: g.Cluster, Policy: g.Policy, MaxFor: o.MaxFor, Approvals: o.Approvals})
			}
		}
	}
	return all
}

func (g *grants) all() []decision.Grant {
	if now := g.now.Load(); now != nil {
		return *now
	}
	return nil
}

// follow brings the grants in line with what was decided, with the configuration and with the
// time.
func (g *grants) follow() {
	d := g.decisions.daemon
	configured := d.current.Load().onRequest
	next := g.ledger.Grants(g.decisions.store.Snapshot(), func(client string) []decision.OnRequest { return configured[client] },
		decision.Moment{Wall: time.Now().Round(0), Up: time.Since(g.born)})
	// Before the first look has ended, this host does not know its own name among the peers.
	if over := g.ledger.Over(); g.begun && len(over) > 0 && g.decisions.store.Drop(over, d.peers.Name()) {
		d.peers.ExchangeSoon()
	}
	before := g.all()
	g.now.Store(&next)
	for _, c := range decision.Steps(before, next) {
		if g.begun {
			g.announce(c)
		}
	}
	if g.begun { // the clients are known
		g.decisions.store.Remember(next, d.access.Load().Presented)
	}
	g.begun = true
}

// endRevoked ends the grants and requests of all whom a new revocation concerns under another
// name, such as that of their certificate. The store ends those that it names itself.
func (g *grants) endRevoked(revoked string) {
	known := g.decisions.aliases()
	var over []decision.GrantName
	for _, one := range g.all() {
		if revoked != one.Client && known.concerns(revoked, one.Client) {
			over = append(over, one.GrantName)
		}
	}
	if len(over) > 0 {
		g.decisions.store.Withdraw(over)
		g.decisions.daemon.peers.ExchangeSoon()
	}
}

// inEffect is what the data path has to know of the grants.
func (g *grants) inEffect() map[proxy.GrantName]proxy.Granted {
	all := make(map[proxy.GrantName]proxy.Granted)
	for _, one := range g.all() {
		if one.Wanted == 0 {
			all[proxy.GrantName(one.GrantName)] = proxy.Granted{Request: one.ID, Until: one.Until}
		}
	}
	return all
}

// settle makes a decision about a grant, and has it take effect. decisions.deciding is held.
func (g *grants) settle(decide func(*decision.Store) error) error {
	s := g.decisions
	before := s.store.Snapshot()
	err := decide(s.store)
	s.apply(before)
	return errors.Join(err, s.exchange())
}

func (g *grants) find(matches func(decision.Grant) bool) *decision.Grant {
	all := g.all()
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return &all[i]
	}
	return nil
}

// termsOf returns the configuration's terms of a grant; nil if it does not have it.
func (g *grants) termsOf(name decision.GrantName) *decision.OnRequest {
	client, _, _ := strings.Cut(name.Client, "/")
	for _, o := range g.decisions.daemon.current.Load().onRequest[client] {
		if o.Cluster == name.Cluster && o.Policy == name.Policy {
			return &o
		}
	}
	return nil
}

// watch has grants end in time, until ctx ends.
func (g *grants) watch(ctx context.Context) {
	tick := time.NewTicker(grantTick)
	defer tick.Stop()
	beat := g.decisions.daemon.pulse.Of(stuckDecisions).Beat("end of grants")
	defer beat.End()
	for {
		beat.Within(grantTick)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if len(g.all()) > 0 {
			beat.Within(slowDecision)
			g.decisions.renewGrants()
		}
	}
}
