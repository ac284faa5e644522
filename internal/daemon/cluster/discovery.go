package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/backoff"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/internal/run/atomicvalue"
	"github.com/kuberelay/kuberelay/internal/run/wake"
)

// discoveryTimeout bounds one lookup.
const discoveryTimeout = 10 * time.Second

// discoveryRetryDelay is the delay before the first retry of a failed lookup.
const discoveryRetryDelay = 2 * time.Second

var errInsecure = errors.New(
	"the kubeconfig does not verify server certificates, so discovered addresses are not trusted with the credential")

// discovery finds the API servers' addresses in the cluster's EndpointSlices.
type discovery struct {
	cluster      *Cluster
	reconfigured wake.Signal
	result       atomicvalue.Value[endpoints.Discovery]
	found        atomicvalue.Value[serverList] // from the last successful lookup
	forbidden    atomic.Bool                   // the latest lookup got 403

	mu       sync.Mutex     // serialises the changes of found
	endpoint *auth.Endpoint // the kubeconfig that found belongs to; guarded by mu
	history  listHistory    // guarded by mu
	unsaved  bool           // endpoint has changed, and so has another cache file; guarded by mu
}

// serverList is what discovery has found.
type serverList struct {
	addresses []string // IP:port
	// primaryListed is true if the kubeconfig's server is among the addresses, or once was. It is never
	// reset, because the cluster stops listing a dead server just when the other servers are needed.
	primaryListed bool
	unlisted      []listChange // the servers that have worked and are no longer listed, oldest first
}

// all returns the listed addresses, followed by the unlisted ones.
func (l serverList) all() []string { return slices.Concat(l.addresses, addressesOf(l.unlisted)) }

// run looks up the API servers periodically while discovery is enabled, until ctx ends. A failed lookup
// removes no server, and is retried with exponential backoff.
func (d *discovery) run(ctx context.Context) {
	c := d.cluster
	failures := 0
	for next := time.After(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-d.reconfigured:
			failures = 0
			next = nil
		case <-next:
		}
		settings := c.config.Load().Discovery
		if settings.Mode != config.DiscoverEndpoints {
			d.setResult(endpoints.Disabled)
			continue
		}
		d.dropUnlisted(func(s listChange) bool { return s.expired(time.Now()) })
		c.hosts.areHosts(ctx) // wait for the first probe, because a host would deny and audit the lookup
		delay := settings.Interval
		if err := d.lookup(ctx); err != nil {
			c.log.Debug("cannot discover API servers", zap.Error(err))
			if !c.usage.gate.Resting() {
				delay = backoff.Exponential(discoveryRetryDelay, settings.Interval, failures)
				failures++
			}
		} else {
			failures = 0
		}
		next = time.After(delay)
	}
}

// setResult records the result of a lookup for the failover summary.
func (d *discovery) setResult(result endpoints.Discovery) {
	if d.result.Load() != result {
		d.result.Store(result)
		d.cluster.failover.due.Store(true)
	}
	d.cluster.logFailover()
	d.cluster.progress.send()
}

// enabled reports whether discovery is configured, and safe to use with the current kubeconfig.
func (d *discovery) enabled() bool {
	return d.cluster.config.Load().Discovery.Mode == config.DiscoverEndpoints &&
		verifiesCerts(d.cluster.kubeconfig.Endpoint())
}

// useful reports whether discovery is enabled, and a lookup may find servers.
func (d *discovery) useful() bool {
	result := d.result.Load()
	return (result == endpoints.Listed || result == endpoints.Pending) && d.enabled() && !d.cluster.hosts.upstreams.Any()
}

func (d *discovery) lookup(ctx context.Context) error {
	c := d.cluster
	e := c.kubeconfig.Endpoint()
	if !verifiesCerts(e) {
		d.setResult(endpoints.Insecure)
		return errInsecure
	}
	if c.hosts.serverIsHost.Load() {
		return nil // hosts are discovered from their probe responses instead
	}
	bounded, cancel := context.WithTimeout(ctx, discoveryTimeout)
	defer cancel()
	body, status, err := c.route.Get(bounded, endpoints.Path, "application/json")
	if err != nil {
		return err
	}
	return d.apply(ctx, e, status, body)
}

// apply processes the response to a lookup that was sent under the kubeconfig e.
func (d *discovery) apply(ctx context.Context, e *auth.Endpoint, status int, body []byte) error {
	addresses, err := endpoints.Parse(body)
	if status != http.StatusOK {
		addresses = nil
		err = fmt.Errorf("GET %s: HTTP %d", endpoints.Path, status)
	}
	wasForbidden := d.forbidden.Swap(status == http.StatusForbidden)
	previous := d.result.Load()
	firstResponse := previous == endpoints.Pending || previous == endpoints.Disabled || previous == endpoints.Insecure
	switch {
	case len(addresses) > 0:
		return d.update(ctx, e, addresses)
	case status == http.StatusForbidden && (wasForbidden || previous != endpoints.Listed):
		// A single 403 after a successful lookup is ignored, because a starting server forbids everything.
		d.setResult(endpoints.Forbidden)
	case firstResponse && status != http.StatusUnauthorized && !forward.Transient(status):
		d.setResult(endpoints.Failed)
	}
	return err
}

// update adopts the discovered addresses, unless the kubeconfig's server is a proxy in front of them.
func (d *discovery) update(ctx context.Context, e *auth.Endpoint, addresses []string) (err error) {
	c := d.cluster
	before := d.found.Load()
	next := serverList{addresses: addresses, primaryListed: before.primaryListed}
	behind := false
	same := slices.Equal(addresses, before.addresses)
	misconfigured := func(id string) bool { return c.group.State(id) == health.Misconfigured }
	// Check an unchanged list again if it has a MISCONFIGURED server: the last check may have timed out.
	if !next.primaryListed && (!same || slices.ContainsFunc(addresses, misconfigured)) {
		server := endpoints.Server{URL: e.URL, TLS: e.TLS, Proxy: e.Proxy, Dial: c.dial}
		if direct(e, e.URL) {
			server.Lookup = c.names.lookup
		}
		next.primaryListed = server.IsListed(ctx, addresses)
		behind = !next.primaryListed && server.Foreign(ctx, addresses, d.result.Load() == endpoints.BehindProxy)
	}
	result := endpoints.Listed
	switch {
	case behind: // the proxy must not be bypassed
		if d.result.Load() != endpoints.BehindProxy {
			c.log.Info("the kubeconfig's server is a proxy; requests go to it, and not to the API servers behind it",
				zap.Strings("behind", addresses))
		}
		result = endpoints.BehindProxy
		if len(before.addresses) > 0 {
			err = d.adopt(e, serverList{})
		}
	default:
		if !same || next.primaryListed != before.primaryListed {
			c.log.Info("API servers discovered", zap.Strings("addresses", addresses))
		}
		err = d.adopt(e, next)
	}
	if err == nil {
		d.setResult(result)
	}
	return err
}

// adopt makes the listed addresses upstreams, and decides which of the previous ones are retained. An
// empty list retains none.
func (d *discovery) adopt(e *auth.Endpoint, list serverList) error {
	worked := func(id string) bool { m := d.cluster.member(id); return m != nil && m.worked.Load() }
	d.mu.Lock()
	if d.endpoint.Origin != e.Origin {
		d.mu.Unlock()
		return errKubeconfigChanged
	}
	before := d.found.Load()
	if len(list.addresses) > 0 {
		// Use the wall clock, so that the time of a laptop's suspension counts.
		list.unlisted = d.history.advance(before, list.addresses, worked, time.Now().Round(0))
	}
	changed := !slices.Equal(list.addresses, before.addresses) || !slices.Equal(list.unlisted, before.unlisted) ||
		list.primaryListed != before.primaryListed
	if changed || d.unsaved {
		d.store(list)
	}
	d.mu.Unlock()
	if !changed {
		return nil
	}
	return d.cluster.members.update()
}

// store replaces found, and caches it for the next start. d.mu is held.
func (d *discovery) store(list serverList) {
	d.found.Store(list)
	d.cluster.cache.save(d.endpoint, list)
	d.unsaved = false
}
