//go:build slow

package sim

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

// promptly is how long an answer may take when nothing is wrong.
const promptly = time.Second

// longestOpen is how long a breaker may stay open after the faults, during which it may have
// doubled its time twice.
const longestOpen = 30 * time.Second

// judgeRecovery has every client send requests some time after the faults have ended. Each must succeed
// promptly, or be rightly refused.
func (w *world) judgeRecovery(customers []*customer) {
	for _, r := range w.relays {
		if d := r.running(); d == nil {
			w.finding("no recovery", "%s does not run", r.name())
		} else if err := d.Ready(); err != nil {
			w.finding("no recovery", "%s is not ready: %v", r.name(), err)
		} else {
			r.awaitRareProbes()
			r.judgeServers()
		}
	}
	for _, c := range customers {
		for _, r := range w.relays {
			if w.mustRefuse(r, c.name) {
				if a := c.askOf(context.Background(), r, http.MethodGet, collection+"?resourceVersion=0", ""); !c.refused(a) {
					w.finding("request without a right", "%s has no right to call %s, and got %d %v", c.name, r.name(), a.code, a.err)
				}
			}
		}
		switch {
		case c.relay.owner != "":
			c.judgeProxy()
		case !w.mustRefuse(c.relay, c.name):
			c.judgeRecovery()
		}
	}
}

// judgeProxy checks that a client's proxy uses all relays, and that its requests fail if all of them must
// refuse the client.
func (c *customer) judgeProxy() {
	switch refusing := slices.DeleteFunc(slices.Clone(c.relays), func(r *relay) bool { return !c.mustRefuse(r, c.name) }); len(refusing) {
	case 0:
		if known := len(c.relay.running().Status().Clusters[0].Upstreams); known != c.Relays {
			c.finding("no recovery", "the proxy of %s knows %d of %d relays", c.name, known, c.Relays)
		}
		if c.relay.awaitRareProbes() { // the proxy has entered idle mode meanwhile, and a request ends that
			c.ask(context.Background(), http.MethodGet, collection+"?resourceVersion=0", "")
			c.sleepUntil(c.now() + recovery)
		}
		c.relay.judgeServers()
		c.judgeRecovery()
	case c.Relays:
		if a := c.ask(context.Background(), http.MethodGet, collection+"?resourceVersion=0", ""); a.request != "" {
			c.finding("request without a right", "%s has no right to call any relay, and got %d through its proxy", c.name, a.code)
		}
	}
}

func unready(u admin.UpstreamStatus) bool { return u.State != "READY" }

// awaitRareProbes waits for the minute in which probes are rare after a 429, if a server still needs
// one. It reports whether that is the case.
func (r *relay) awaitRareProbes() bool {
	throttled := slices.ContainsFunc(r.Events, func(e event) bool { return strings.HasSuffix(e.What, " throttles") })
	if !throttled || !slices.ContainsFunc(r.running().Status().Clusters[0].Upstreams, unready) {
		return false
	}
	r.sleepUntil(warmUp + badTime + time.Minute + recovery)
	return true
}

// judgeServers checks that a relay uses all its API servers directly again, as far as nobody has
// drained them. The last ones to have failed may be on probation.
func (r *relay) judgeServers() {
	for _, c := range r.running().Status().Clusters {
		for _, u := range c.Upstreams {
			if unready(u) || u.Through != "" || u.Breaker == "open" && r.now() > warmUp+badTime+longestOpen {
				r.finding("no recovery", "%s has server %s as %s (%s), breaker %s, with %d requests and %d streams", r.name(), u.ID, u.State, u.Reason, u.Breaker, u.InFlight, u.Streams)
			}
		}
	}
}

// judgeDrain drains an API server when all is quiet: it must not get another request of a
// client, unless it is the last resort.
func (w *world) judgeDrain(customers []*customer) {
	r := w.relays[0]
	other := func(u admin.UpstreamStatus) bool {
		return u.ID != w.servers[0].host.address.String() && u.State == "READY" && u.Breaker != "open"
	}
	if d := r.running(); d == nil || !slices.ContainsFunc(d.Status().Clusters[0].Upstreams, other) {
		return
	}
	var since time.Duration
	r.order(func() {
		for n := range w.servers { // an undrain may have been ordered while the daemon was not running
			r.drain(n, n == 0)
		}
		since = w.now()
	})
	r.finish()
	for _, c := range customers {
		if c.relay == r && !w.mustRefuse(r, c.name) {
			for range 4 {
				c.ask(context.Background(), http.MethodGet, collection+"?resourceVersion=0", "")
			}
		}
	}
	if id, sent := w.ledger.last(r.n, w.servers[0]); sent > since {
		w.finding("drained server is used", "%s has sent %s to server 0 at %v, after the drain at %v", r.name(), id, sent, since)
	}
	r.order(func() { r.drain(0, false) })
	r.finish()
}

// mustRefuse reports whether a relay has to refuse a client after the faults, when each relay's decisions have
// reached all others.
func (w *world) mustRefuse(r *relay, client string) bool {
	for _, other := range w.relays {
		if _, is := w.bars.of(other.n, client, revoked); is || w.bars.disputed(client) && other.showsRevoked(client) {
			return true
		}
	}
	_, is := w.bars.barred(r.n, client, w.now())
	return is
}

func (r *relay) showsRevoked(client string) bool {
	d := r.running()
	return d != nil && slices.ContainsFunc(d.Status().Clients, func(c admin.ClientStatus) bool { return c.Name == client && c.Revoked })
}

func (c *customer) judgeRecovery() {
	latest := 0
	for n := range 4 {
		begin := time.Now()
		a := c.create(fmt.Sprintf("%s-late-%d", c.name, n), 0)
		if took := time.Since(begin); a.code != http.StatusCreated || took > promptly {
			c.finding("no recovery", "%s got %d %v in %v", c.name, a.code, a.err, took)
		}
		a = c.ask(context.Background(), http.MethodGet, collection+"?resourceVersion=0", "")
		if a.code != http.StatusOK {
			c.finding("no recovery", "%s: a list got %d %v", c.name, a.code, a.err)
		} else if a.version < latest {
			c.finding("resource version went back", "%s got a list of %d after one of %d", c.name, a.version, latest)
		}
		latest = a.version
	}
	for _, name := range c.acked[:min(len(c.acked), 5)] {
		if a := c.read(name); a.code != http.StatusOK {
			c.finding("no recovery", "%s: the read of %s got %d %v", c.name, name, a.code, a.err)
		}
	}
}

// judge checks what can be known only at the end.
func (w *world) judge() {
	for _, name := range w.creates {
		switch times := w.etcd.count(name); {
		case times > 1:
			w.finding("write applied twice", "%s was created %d times", name, times)
		case times > 0 && w.never[name]:
			w.finding("write applied that was reported as not processed", "%s", name)
		}
	}
	w.ledger.judge()
	synctest.Wait() // another goroutine closes the connection of a cancelled handshake, in the same instant
	if open := w.net.open(); len(open) > 0 {
		w.finding("leaked", "connections of relays are still open: %v", open)
	}
}
