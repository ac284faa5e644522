package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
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
	found        published[[]string] // the addresses (host:port) from the last successful lookup
	behind       published[[]string] // set in place of found if the kubeconfig's server is a proxy
	origin       published[string]   // the [auth.Endpoint.Origin] that found belongs to
}

// follow drops the previous cluster's addresses if a followed kubeconfig now leads elsewhere, and
// reports whether it does. A pinned kubeconfig always leads to the same cluster.
func (d *discovery) follow(e *auth.Endpoint) (elsewhere bool) {
	if !d.cluster.usage.follows || d.origin.load() == e.Origin {
		return false
	}
	d.origin.store(e.Origin)
	d.found.store(d.cluster.cache.load())
	d.behind.store(nil)
	d.reconfigured.send()
	return true
}

// run looks up the API servers' addresses in the cluster at intervals, while
// that is configured, until ctx ends. A lookup that is forbidden or fails changes nothing, and is logged at
// debug level only.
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

func (d *discovery) lookup(ctx context.Context) error {
	c := d.cluster
	if !verifies(c.kubeconfig.Endpoint()) {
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
	if status != http.StatusOK {
		return fmt.Errorf("GET %s: HTTP %d", endpoints.Path, status)
	}
	found, err := endpoints.Parse(body)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return nil // an empty answer never removes servers
	}
	same := slices.Equal(found, d.found.load())
	misconfigured := func(id string) bool {
		status, ok := c.group.Status(id)
		return ok && status.State == health.Misconfigured
	}
	// If the examination below timed out last time, the certificates that it would have rejected
	// have made their servers MISCONFIGURED since. It is then repeated.
	if same && !slices.ContainsFunc(found, misconfigured) {
		return nil
	}
	e := c.kubeconfig.Endpoint()
	behind := endpoints.Server{URL: e.URL, TLS: e.TLS, Proxy: e.Proxy, Dial: c.dial}.Foreign(ctx, found)
	if same && !behind {
		return nil
	}
	return d.adopt(found, behind)
}

// adopt uses the discovered addresses as API servers. It does not if they are behind a proxy that
// the kubeconfig names, because that proxy must not be bypassed.
func (d *discovery) adopt(found []string, behind bool) error {
	c := d.cluster
	if !behind {
		c.log.Info("API servers discovered", zap.Strings("addresses", found))
		d.behind.store(nil)
	} else {
		if !slices.Equal(found, d.behind.load()) {
			c.log.Info("the kubeconfig's server is a proxy; requests go to it, and not to the API servers behind it", zap.Strings("behind", found))
		}
		d.behind.store(found)
		if found = nil; len(d.found.load()) == 0 {
			return nil
		}
	}
	d.found.store(found)
	c.cache.save(found)
	return c.roster.update()
}
