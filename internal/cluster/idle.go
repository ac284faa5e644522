package cluster

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/run/wake"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// A single user's command enters idle mode while no client uses the cluster. In idle mode, it runs no exec
// plugin. Unless the command is being monitored, [Options.Rest] also pauses all periodic work, and only
// keep-alive requests are sent.

const (
	// idleAfter is the time without requests or streams after which idle mode begins. It is checked every
	// idleCheckInterval.
	idleAfter         = 45 * time.Second
	idleCheckInterval = 5 * time.Second
	// wakeRefreshWait limits how long the request that ends idle mode waits for the kubeconfig and DNS to
	// be refreshed. Either refresh may depend on an unresponsive server.
	wakeRefreshWait = 500 * time.Millisecond

	// An API server closes a connection after 90 s without a request, even if it gets pings. Keep-alive
	// requests prevent that. They stop after keepAliveLimit, or after keepAliveFailures failures in a row.
	keepAliveInterval = time.Minute
	keepAliveLimit    = 8 * time.Hour
	keepAliveFailures = 3
	keepAliveTimeout  = 5 * time.Second
)

// errIdle is the error of a probe or a refresh of the API groups that idle mode skips.
var errIdle = apigroups.ErrIdle

// run enters idle mode whenever the cluster is unused, until ctx ends. The next request leaves idle mode.
func (u *usage) run(ctx context.Context) {
	for u.awaitUnused(ctx) {
		u.setIdle(true)
		if u.used.Load() { // a request has just begun, and may not have seen idle mode
			u.setIdle(false)
			continue
		}
		u.cluster.pool.ReturnToPreferred()
		u.cluster.pool.MoveToFaster()
		u.keepAlive(ctx)
		u.gate.Wait(ctx)
	}
}

// awaitUnused waits until the cluster has been unused for idleAfter. It returns false if ctx has ended.
func (u *usage) awaitUnused(ctx context.Context) bool {
	tick := time.Tick(idleCheckInterval)
	for unused := time.Duration(0); unused < idleAfter; {
		if !wake.Sleep(ctx, nil, tick) {
			return false
		}
		unused += idleCheckInterval
		if u.used.Swap(false) || u.inUse() {
			unused = 0
		}
	}
	return true
}

func (u *usage) setIdle(on bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.cluster.group.Rest(on && u.rarelyProbed)
	u.gate.Rest(on)
}

// Arrive implements [forward.Health]. It leaves idle mode, but only once there is a credential.
// Without one, the probes could verify no address, and would back off while the user logs in.
func (c *Cluster) Arrive(ctx context.Context) {
	u := &c.usage
	k := c.kubeconfig
	if u.followsKubeconfig {
		k.Refresh()
	}
	if !u.gate.Resting() {
		return
	}
	if u.gate.Closed() {
		wait, done := context.WithTimeout(ctx, wakeRefreshWait)
		c.tasks.run(func(ctx context.Context) {
			k.Refresh()
			c.names.RefreshStale(ctx)
			done()
		})
		<-wait.Done()
	}
	if _, err := k.Lease(ctx); err == nil { // otherwise the request gets the same error
		u.markUsed()
	}
}

// keepAlive keeps open the connection that the next request will use. It returns when idle mode ends, or
// when further keep-alive requests would be useless.
func (u *usage) keepAlive(ctx context.Context) {
	opened := u.gate.Opened()
	end := time.Now().Round(0).Add(keepAliveLimit) // wall clock, so that the time of a laptop's suspension counts
	for failures := 0; u.gate.Closed() && failures < keepAliveFailures && time.Now().Before(end); {
		again, err := u.keepAliveOnce(ctx)
		failures++
		if err == nil {
			failures = 0
		} else {
			u.cluster.log.Debug("cannot keep a connection open", zap.Error(err))
		}
		if !again || !wake.Sleep(ctx, opened, time.After(keepAliveInterval)) {
			return
		}
	}
}

// keepAliveOnce picks a server and sends it one keep-alive request. again is false if there is no valid
// credential, or if the server does not speak HTTP/2: other connections do not stay open until the next
// one.
func (u *usage) keepAliveOnce(ctx context.Context) (again bool, err error) {
	c := u.cluster
	if u.followsKubeconfig {
		c.kubeconfig.Refresh() // the user may have logged out
	}
	ctx, cancel := context.WithTimeout(auth.Unattended(ctx), keepAliveTimeout)
	defer cancel()
	lease, err := c.kubeconfig.Lease(ctx)
	if err != nil {
		return false, err
	}
	if !lease.Expiry().IsZero() && time.Now().After(lease.Expiry()) {
		return false, nil
	}
	attempt, ok := c.pool.Pick(balancer.Request{Key: u.key, Kind: balancer.CachedRead, Own: true})
	if !ok {
		return true, errors.New("no API server is usable")
	}
	defer attempt.Done()
	defer attempt.Report(balancer.Neutral)
	to := attempt.Value()
	if !to.Connected() {
		c.names.RefreshStale(ctx)
		if m := c.member(to.ID); m == nil || m.unlisted {
			return false, errors.New("the server's name no longer has the address")
		}
	}
	if to.Generation != lease.EndpointGeneration() {
		return true, errKubeconfigChanged
	}
	return u.sendKeepAlive(ctx, to, lease)
}

// sendKeepAlive sends a keep-alive request. If possible that is a discovery request, because all API
// servers may be replaced during idle mode. Otherwise it is a health check.
func (u *usage) sendKeepAlive(ctx context.Context, to *upstream.Upstream, lease *auth.Lease) (again bool, err error) {
	c := u.cluster
	h := http.Header{}
	endpoint := c.kubeconfig.Endpoint()
	discovers := c.usesDiscovery()
	path := endpoints.Path
	if discovers {
		options := header.Options{DefaultUserAgent: c.route.UserAgent, SchemeHTTP: to.URL.Scheme == "http"}
		header.Rebuild(h, http.Header{"Accept": {"application/json"}}, lease.Header(), options)
	} else {
		path = c.config.Load().HealthCheck.Path
		h = http.Header{"Accept": {hosts.Accept}, "User-Agent": {c.route.UserAgent}}
		setAuthorization(h, to.URL, lease)
	}
	h[hosts.ViaHeader] = []string{c.route.Mark.String()}
	request := &httpclient.Request{Method: http.MethodGet, Target: to.Path + path, Host: to.URL.Host, Header: h}
	resp, err := to.Own().Watch(ctx, request)
	if err != nil {
		return true, err
	}
	defer resp.Body.Close()
	c.outage.end()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if discovers && err == nil && to.Origin == endpoint.Origin {
		if err := c.discovery.Apply(ctx, endpoint, resp.StatusCode, body); err != nil {
			c.log.Debug("cannot discover API servers", zap.Error(err))
		}
	}
	return resp.ProtoMajor == 2 && resp.StatusCode != http.StatusUnauthorized, err
}

// pausesPlugin reports whether idle mode keeps the kubeconfig's exec plugin from running.
func (u *usage) pausesPlugin() bool {
	_, fromFile := u.cluster.kubeconfig.Expiry()
	return u.gate.Resting() && !fromFile
}
