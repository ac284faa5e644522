package discovery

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
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/run/backoff"
	"github.com/kuberelay/kuberelay/internal/run/idle"
	"github.com/kuberelay/kuberelay/internal/run/wake"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// LookupTimeout bounds one lookup.
const LookupTimeout = 10 * time.Second

// retryDelay is the delay before the first retry of a failed lookup.
const retryDelay = 2 * time.Second

var errInsecure = errors.New(
	"the kubeconfig does not verify server certificates, so discovered addresses are not trusted with the credential")

// errOutdated means that a response belongs to the previous kubeconfig.
var errOutdated = errors.New("the kubeconfig has just changed")

// Options configures a [Finder]. Cache and Log are required.
type Options struct {
	Cache Cache
	Log   *zap.Logger
	// Dial and Lookup are passed to [endpoints.Server].
	Dial   httpclient.DialFunc
	Lookup LookupFunc
	// Rest reports idle mode, in which a failed lookup is not retried early.
	Rest *idle.Gate
	// FollowsKubeconfig is true if any other server in the kubeconfig counts as another cluster.
	FollowsKubeconfig bool
}

// Finder finds the API servers' addresses in the cluster's EndpointSlices. Its methods are safe for concurrent use.
type Finder struct {
	cluster      FinderCluster
	options      Options
	reconfigured wake.Signal
	result       atomic.Pointer[endpoints.Discovery]
	found        atomic.Pointer[ServerList] // from the last successful lookup
	forbidden    atomic.Bool                // the latest lookup got 403

	mu       sync.Mutex     // serialises the changes of found
	endpoint *auth.Endpoint // the kubeconfig that found belongs to; guarded by mu
	history  listHistory    // guarded by mu
	unsaved  bool           // endpoint has changed, and so has another cache file; guarded by mu
}

// ServerList is what discovery has found.
type ServerList struct {
	Addresses []string // IP:port
	// PrimaryListed is true if the kubeconfig's server is among the addresses, or once was. It is never
	// reset, because the cluster stops listing a dead server just when the other servers are needed.
	PrimaryListed bool
	unlisted      []listChange // the servers that have worked and are no longer listed, oldest first
}

// All returns the listed addresses, followed by the unlisted ones.
func (l ServerList) All() []string {
	return slices.Concat(l.Addresses, addressesOf(l.unlisted))
}

// NewFinder returns a Finder that starts with the cached servers.
func NewFinder(c FinderCluster, o Options) *Finder {
	d := &Finder{cluster: c, options: o, reconfigured: wake.NewSignal()}
	d.result.Store(new(endpoints.Pending))
	d.found.Store(new(o.Cache.Load(c.Endpoint())))
	d.endpoint = c.Endpoint()
	return d
}

// Found returns the servers from the last successful lookup, or from the cache.
func (d *Finder) Found() ServerList { return *d.found.Load() }

// Summary returns the result and the servers of the lookups so far.
func (d *Finder) Summary() endpoints.Lookup {
	found := d.Found()
	return endpoints.Lookup{
		Result: d.Result(), Listed: found.Addresses, Unlisted: addressesOf(found.unlisted), PrimaryListed: found.PrimaryListed,
	}
}

// Result returns what the lookups have shown so far.
func (d *Finder) Result() endpoints.Discovery { return *d.result.Load() }

// Reconfigure makes [Finder.Run] apply the current configuration at once.
func (d *Finder) Reconfigure() { d.reconfigured.Send() }

// Run looks up the API servers periodically while discovery is enabled, until ctx ends. A failed lookup
// removes no server, and is retried with exponential backoff.
func (d *Finder) Run(ctx context.Context) {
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
		settings := c.Config().Discovery
		if settings.Mode != config.DiscoverEndpoints {
			d.SetResult(endpoints.Disabled)
			continue
		}
		d.dropUnlisted(func(s listChange) bool { return s.expired(time.Now()) })
		c.AwaitFirstProbe(ctx) // a host would deny and audit the lookup
		delay := settings.Interval
		if err := d.Lookup(ctx); err != nil {
			d.options.Log.Debug("cannot discover API servers", zap.Error(err))
			if !d.options.Rest.Resting() {
				delay = backoff.Exponential(retryDelay, settings.Interval, failures)
				failures++
			}
		} else {
			failures = 0
		}
		next = time.After(delay)
	}
}

// SetResult records the result of a lookup for the failover summary.
func (d *Finder) SetResult(result endpoints.Discovery) {
	changed := d.Result() != result
	if changed {
		d.result.Store(&result)
	}
	d.cluster.OnResult(changed)
}

// Enabled reports whether discovery is configured, and safe to use with the current kubeconfig.
func (d *Finder) Enabled() bool {
	return d.cluster.Config().Discovery.Mode == config.DiscoverEndpoints &&
		VerifiesCerts(d.cluster.Endpoint())
}

// Useful reports whether discovery is enabled, and earlier lookups have not shown it to be futile.
func (d *Finder) Useful() bool {
	result := d.Result()
	return (result == endpoints.Listed || result == endpoints.Pending) && d.Enabled()
}

// Lookup requests the cluster's EndpointSlices once, and applies the response.
func (d *Finder) Lookup(ctx context.Context) error {
	c := d.cluster
	e := c.Endpoint()
	if !VerifiesCerts(e) {
		d.SetResult(endpoints.Insecure)
		return errInsecure
	}
	if c.ServerIsHost() {
		return nil // hosts are discovered from their probe responses instead
	}
	bounded, cancel := context.WithTimeout(ctx, LookupTimeout)
	defer cancel()
	body, status, err := c.Get(bounded, endpoints.Path, "application/json")
	if err != nil {
		return err
	}
	return d.Apply(ctx, e, status, body)
}

// Apply processes the response to a lookup that was sent under the kubeconfig e.
func (d *Finder) Apply(ctx context.Context, e *auth.Endpoint, status int, body []byte) error {
	addresses, err := endpoints.Parse(body)
	if status != http.StatusOK {
		addresses = nil
		err = fmt.Errorf("GET %s: HTTP %d", endpoints.Path, status)
	}
	wasForbidden := d.forbidden.Swap(status == http.StatusForbidden)
	previous := d.Result()
	firstResponse := previous == endpoints.Pending || previous == endpoints.Disabled || previous == endpoints.Insecure
	switch {
	case len(addresses) > 0:
		return d.update(ctx, e, addresses)
	case status == http.StatusForbidden && (wasForbidden || previous != endpoints.Listed):
		// A single 403 after a successful lookup is ignored, because a starting server forbids everything.
		d.SetResult(endpoints.Forbidden)
	case firstResponse && status != http.StatusUnauthorized && !forward.Transient(status):
		d.SetResult(endpoints.Failed)
	}
	return err
}

// update adopts the discovered addresses, unless the kubeconfig's server is a proxy in front of them.
func (d *Finder) update(ctx context.Context, e *auth.Endpoint, addresses []string) (err error) {
	c := d.cluster
	before := d.Found()
	next := ServerList{Addresses: addresses, PrimaryListed: before.PrimaryListed}
	result := endpoints.Listed
	same := slices.Equal(addresses, before.Addresses)
	misconfigured := func(id string) bool { return c.State(id) == health.Misconfigured }
	// Check an unchanged list again if it has a MISCONFIGURED server: the last check may have timed out.
	if !next.PrimaryListed && (!same || slices.ContainsFunc(addresses, misconfigured)) {
		server := endpoints.Server{URL: e.URL, TLS: e.TLS, Proxy: e.Proxy, Dial: d.options.Dial}
		if Direct(e, e.URL) {
			server.Lookup = d.options.Lookup
		}
		result, next.PrimaryListed = server.Compare(ctx, addresses, d.Result())
	}
	switch result {
	case endpoints.BehindProxy: // the proxy must not be bypassed
		if d.Result() != endpoints.BehindProxy {
			d.options.Log.Info("the kubeconfig's server is taken for a proxy; requests go to it, and not to the addresses that the cluster lists",
				zap.Strings("behind", addresses))
		}
		if len(before.Addresses) > 0 {
			err = d.Adopt(e, ServerList{})
		}
	default:
		if !same || next.PrimaryListed != before.PrimaryListed {
			d.options.Log.Info("API servers discovered", zap.Strings("addresses", addresses))
		}
		err = d.Adopt(e, next)
	}
	if err == nil {
		d.SetResult(result)
	}
	return err
}

// Adopt makes the listed addresses upstreams, and decides which of the previous ones are retained. An
// empty list retains none.
func (d *Finder) Adopt(e *auth.Endpoint, list ServerList) error {
	members := d.cluster.Members()
	worked := func(id string) bool { return members[id].Worked }
	d.mu.Lock()
	if d.endpoint.Origin != e.Origin {
		d.mu.Unlock()
		return errOutdated
	}
	before := d.Found()
	if len(list.Addresses) > 0 {
		// Use the wall clock, so that the time of a laptop's suspension counts.
		list.unlisted = d.history.advance(before, list.Addresses, worked, time.Now().Round(0))
	}
	changed := !slices.Equal(list.Addresses, before.Addresses) || !slices.Equal(list.unlisted, before.unlisted) ||
		list.PrimaryListed != before.PrimaryListed
	if changed || d.unsaved {
		d.store(list)
	}
	d.mu.Unlock()
	if !changed {
		return nil
	}
	return d.cluster.Update()
}

// store replaces found, and caches it for the next start. d.mu is held.
func (d *Finder) store(list ServerList) {
	d.found.Store(&list)
	d.options.Cache.Save(d.endpoint, list)
	d.unsaved = false
}
