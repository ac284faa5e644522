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
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// discoveryTimeout bounds one lookup.
const discoveryTimeout = 10 * time.Second

// firstDiscovery is the delay before the first retry of a failed lookup.
const firstDiscovery = 2 * time.Second

var errUnverified = errors.New("the kubeconfig does not verify server certificates, so discovered addresses are not trusted with the credential")

// discovery finds the API servers' addresses in the cluster.
type discovery struct {
	cluster      *Cluster
	reconfigured signal
	result       published[endpoints.Discovery]
	found        published[serverList] // from the last successful lookup
	forbidden    atomic.Bool           // the latest lookup got 403

	mu       sync.Mutex     // serialises the changes of found
	endpoint *auth.Endpoint // the kubeconfig that found belongs to; guarded by mu
}

// serverList is what discovery has found.
type serverList struct {
	addresses []string // IP:port
	// hadOwn is true if the kubeconfig's server is among the addresses, or once was. It stays true
	// because the cluster stops listing a dead server, just when the others are needed.
	hadOwn bool
}

// follow drops the previous cluster's addresses if a followed kubeconfig now leads elsewhere, and
// reports whether it does. A pinned kubeconfig always leads to the same cluster.
func (d *discovery) follow(e *auth.Endpoint) (elsewhere bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.endpoint
	if d.endpoint = e; before.Origin == e.Origin {
		return false
	}
	if !d.cluster.usage.follows {
		if own, addresses := upstream.HostPort(e.URL), d.found.load().addresses; own != upstream.HostPort(before.URL) {
			d.found.store(serverList{addresses, slices.Contains(addresses, own)})
		}
		return false
	}
	d.found.store(d.cluster.cache.load())
	d.result.store(endpoints.Pending)
	d.reconfigured.send()
	return true
}

// run looks up the API servers' addresses in the cluster at intervals, while
// that is configured, until ctx ends. A lookup that is forbidden or fails removes no server.
func (d *discovery) run(ctx context.Context) error {
	c, retry := d.cluster, firstDiscovery
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.reconfigured:
			retry = firstDiscovery
		case <-timer.C:
		}
		now := c.config.Load().Discovery
		if now.Mode != config.DiscoverEndpoints {
			d.setResult(endpoints.Disabled)
			timer.Stop()
			continue
		}
		c.hosts.areHosts(ctx) // wait to learn whether the upstreams are hosts, which would refuse and audit the lookup
		interval := now.Interval
		wait := interval
		if err := d.lookup(ctx); err != nil {
			c.log.Debug("cannot discover API servers", zap.Error(err))
			if !c.usage.gate.Resting() {
				wait, retry = min(retry, interval), min(2*retry, interval)
			}
		} else {
			retry = firstDiscovery
		}
		timer.Reset(wait)
	}
}

// setResult records the result of a lookup, for the line about failover.
func (d *discovery) setResult(result endpoints.Discovery) {
	if d.result.load() != result {
		d.result.store(result)
		d.cluster.failover.due.Store(true)
	}
	d.cluster.logFailover()
}

// allowed reports whether a lookup is configured, and is not known to be useless.
func (d *discovery) allowed() bool {
	c, result := d.cluster, d.result.load()
	wanted := result == endpoints.Listed || result == endpoints.Pending
	return wanted && c.config.Load().Discovery.Mode == config.DiscoverEndpoints && verifies(c.kubeconfig.Endpoint()) && !c.hosts.known.Any()
}

func (d *discovery) lookup(ctx context.Context) error {
	c := d.cluster
	e := c.kubeconfig.Endpoint()
	if !verifies(e) {
		d.setResult(endpoints.Insecure)
		return errUnverified
	}
	if c.hosts.serverIsHost.Load() {
		return nil // the hosts are learned from their answers to the probes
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
		addresses, err = nil, fmt.Errorf("GET %s: HTTP %d", endpoints.Path, status)
	}
	wasForbidden := d.forbidden.Swap(status == http.StatusForbidden)
	switch {
	case len(addresses) > 0:
		return d.update(ctx, e, addresses)
	case status == http.StatusForbidden && (wasForbidden || d.result.load() != endpoints.Listed): // a starting server forbids everything
		d.setResult(endpoints.Forbidden)
	case d.result.load() == endpoints.Pending && status != http.StatusUnauthorized && !forward.Transient(status):
		d.setResult(endpoints.Failed)
	}
	return err
}

// update finds out how the kubeconfig's server relates to the listed addresses, and adopts them.
func (d *discovery) update(ctx context.Context, e *auth.Endpoint, addresses []string) (err error) {
	c, before := d.cluster, d.found.load()
	next, behind := serverList{addresses, before.hadOwn}, false
	same := slices.Equal(addresses, before.addresses)
	misconfigured := func(id string) bool { return c.group.State(id) == health.Misconfigured }
	// If these checks timed out last time, servers have become MISCONFIGURED since.
	if !next.hadOwn && (!same || slices.ContainsFunc(addresses, misconfigured)) {
		server := endpoints.Server{URL: e.URL, TLS: e.TLS, Proxy: e.Proxy, Dial: c.dial}
		if direct(e, e.URL) {
			server.Lookup = c.names.lookup
		}
		next.hadOwn = server.IsListed(ctx, addresses)
		behind = !next.hadOwn && server.Foreign(ctx, addresses)
	}
	result := endpoints.Listed
	switch {
	case behind: // the proxy must not be bypassed
		if d.result.load() != endpoints.BehindProxy {
			c.log.Info("the kubeconfig's server is a proxy; requests go to it, and not to the API servers behind it", zap.Strings("behind", addresses))
		}
		if result = endpoints.BehindProxy; len(before.addresses) > 0 {
			err = d.adopt(e, serverList{})
		}
	case !same || next.hadOwn != before.hadOwn:
		c.log.Info("API servers discovered", zap.Strings("addresses", addresses))
		err = d.adopt(e, next)
	}
	if err == nil {
		d.setResult(result)
	}
	return err
}

// adopt uses the listed addresses as API servers, and remembers them for the next start.
func (d *discovery) adopt(e *auth.Endpoint, list serverList) error {
	d.mu.Lock()
	current := d.endpoint.Origin == e.Origin
	if current {
		d.found.store(list)
	}
	d.mu.Unlock()
	if !current {
		return errOtherCluster
	}
	d.cluster.cache.save(e, list)
	return d.cluster.roster.update()
}
