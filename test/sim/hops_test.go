//go:build slow

package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/proxy/hedge"
)

// servicePort is that of the listener which relays advertise.
const servicePort = 8443

func (r *relay) advertiseURL() string { return fmt.Sprintf("https://%s:%d", r.ip(), servicePort) }

// proxyConfiguration is that of a client's `kuberelay proxy`, whose kubeconfig names only the
// first relay.
func (r *relay) proxyConfiguration() *config.Configuration {
	c := r.commandCluster()
	c.Balancer.Retry.MaxAttempts = r.Attempts
	if r.Hedge > 0 {
		c.Hedge.After = hedge.After(r.Hedge)
	}
	return &config.Configuration{
		Clusters: []config.Cluster{c}, Listeners: []config.Listener{config.DefaultListener("front", "systemd:front", c.Name)},
		Log: config.DefaultLog(), Grace: 5 * time.Second,
	}
}

// roleOf returns the role of the client that has sent a request.
func (w *world) roleOf(id string) role {
	for n, c := range w.Clients {
		if strings.HasPrefix(id, clientName(n)+"/") {
			return c
		}
	}
	return role{}
}

// proxyOf returns the `kuberelay proxy` through which a request was sent; nil: none.
func (w *world) proxyOf(id string) *relay {
	client, _, _ := strings.Cut(id, "/")
	return w.proxies[client]
}

// judgeHops checks that the attempts of the two hops do not multiply: only the first relay that a proxy asks
// may retry. It counts the attempts that were refused in a row. mu is held.
func (l *ledger) judgeHops(id string, a *attempt) {
	before := l.requests[id]
	l.requests[id] = append(before, a)
	a.hedge = slices.ContainsFunc(before, func(b *attempt) bool { return b.hedge || b.from.link.passedOn.Load() || !b.refusedBefore(a.sent) })
	if !a.hedge && l.proxyOf(id).process.undisturbed(l.begun[id]) && len(before) >= 2*l.Attempts-1 {
		l.finding("attempts multiply", "%s came to server %d after %d answers of 503, and retry.maxAttempts is %d at both hops", id, a.server, len(before), l.Attempts)
	}
}

// revocation records an operator's command at one relay.
type revocation struct {
	relay  int
	client string
	at     time.Duration
}

func (l *ledger) revoked(r revocation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.revocations = append(l.revocations, r)
}

func (l *ledger) lifted(r revocation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lifts = append(l.lifts, r)
}

// liftedBy reports whether an operator had lifted a revocation by a time. Lifts spread by gossip, so one at
// any relay counts, even if that relay had not heard of the revocation. mu is held.
func (l *ledger) liftedBy(r revocation, by time.Duration) bool {
	return slices.ContainsFunc(l.lifts, func(lift revocation) bool { return lift.client == r.client && r.at < lift.at && lift.at <= by })
}

// judgeRevocations checks that no proxy has resumed a revoked watch at another relay, unless the revocation
// was lifted.
func (l *ledger) judgeRevocations() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, all := range l.watches {
		for _, r := range l.revocations {
			ended := func(a *attempt) bool {
				return a.relay == r.relay && a.sent < r.at && r.at <= a.over && a.over <= r.at+cutIn
			}
			if !strings.HasPrefix(id, r.client+"/") || !slices.ContainsFunc(all, ended) {
				continue
			}
			for _, a := range all {
				if a.relay != r.relay && a.sent > r.at && a.disturbed < r.at-cutIn && !l.liftedBy(r, a.sent) {
					l.finding("revocation outrun", "relay %d ended %s at %v, and relay %d went on with it at %v", r.relay, id, r.at, a.relay, a.sent)
				}
			}
		}
	}
}
