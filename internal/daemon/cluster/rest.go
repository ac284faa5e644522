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
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// A cluster of one person's command rests while no client uses it. It then runs no exec plugin.
// Unless somebody monitors the command, all periodic work waits at [Options.Rest], and the only
// request is one that keeps a connection open.

const (
	// restAfter is how long after its last request or stream a cluster begins to rest, plus at most
	// restCheck.
	restAfter = 45 * time.Second
	restCheck = 5 * time.Second
	// catchUpWait is how long the first request after a rest waits for a changed kubeconfig and for
	// the addresses of a name. Either may take a question to a server that does not answer.
	catchUpWait = 500 * time.Millisecond

	// An API server closes a connection after 90 s without a request, whatever the pings. So it
	// gets a request every warmEvery, for at most warmFor, or until warmTries in a row have failed.
	warmEvery   = time.Minute
	warmFor     = 8 * time.Hour
	warmTries   = 3
	warmTimeout = 5 * time.Second
)

var errResting = errors.New("no client uses the cluster")

// run begins each rest, until ctx ends. Requests end it.
func (u *usage) run(ctx context.Context) error {
	for u.awaitDisuse(ctx) {
		u.rest(true)
		if u.used.Load() { // a request has begun just now, and may have missed the rest
			u.rest(false)
			continue
		}
		u.cluster.pool.ReturnToPreferred()
		u.keepWarm(ctx)
		u.gate.Wait(ctx)
	}
	return nil
}

// awaitDisuse waits until it is time to rest. It returns false if ctx has ended.
func (u *usage) awaitDisuse(ctx context.Context) bool {
	tick := time.NewTicker(restCheck)
	defer tick.Stop()
	for unused := time.Duration(0); unused < restAfter; {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
		if unused += restCheck; u.used.Swap(false) || u.inUse() {
			unused = 0
		}
	}
	return true
}

func (u *usage) rest(on bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.cluster.group.Rest(on && u.rarelyProbed)
	u.gate.Rest(on)
}

// arrive implements [proxy.Hooks.Arrive]. A rest ends only when there is a credential: without one,
// the probes could prove no address, and would back off while a person logs in.
func (u *usage) arrive(ctx context.Context) {
	k := u.cluster.kubeconfig
	if u.follows {
		k.Refresh()
	}
	if !u.gate.Resting() {
		return
	}
	if u.gate.Closed() {
		wait, done := context.WithTimeout(ctx, catchUpWait)
		u.cluster.tasks.run(func(ctx context.Context) {
			k.Refresh()
			u.cluster.names.catchUp(ctx)
			done()
		})
		<-wait.Done()
	}
	if _, err := k.Lease(ctx); err == nil { // otherwise the request gets the same error
		u.note()
	}
}

// keepWarm keeps the connection open over which the next request will go. It returns when the gate
// opens, or when that is of no more use.
func (u *usage) keepWarm(ctx context.Context) {
	opened := u.gate.Opened()
	end := time.Now().Round(0).Add(warmFor) // on the wall clock, which goes on while a laptop sleeps
	for failures := 0; u.gate.Closed() && failures < warmTries && time.Now().Before(end); {
		again, err := u.warm(ctx)
		if failures++; err == nil {
			failures = 0
		} else {
			u.cluster.log.Debug("cannot keep a connection open", zap.Error(err))
		}
		if !again {
			return
		}
		select {
		case <-time.After(warmEvery):
		case <-opened:
			return
		case <-ctx.Done():
			return
		}
	}
}

// warm sends one request over a connection for requests. again is false if there is no valid
// credential, or if the server does not speak HTTP/2: only those connections stay for a minute.
func (u *usage) warm(ctx context.Context) (again bool, err error) {
	c := u.cluster
	if u.follows {
		c.kubeconfig.Refresh() // the person may have logged out
	}
	ctx, cancel := context.WithTimeout(auth.Unattended(ctx), warmTimeout)
	defer cancel()
	lease, err := c.kubeconfig.Lease(ctx)
	if err != nil || !lease.Expiry().IsZero() && time.Now().After(lease.Expiry()) {
		return false, err
	}
	attempt, ok := c.pool.Pick(balancer.Request{Key: u.key, Kind: balancer.CachedRead, Own: true})
	if !ok {
		return true, errors.New("no API server is usable")
	}
	defer attempt.Done()
	defer attempt.Report(balancer.Neutral)
	to := attempt.Value()
	if !to.Connected() {
		c.names.catchUp(ctx)
		if m := c.member(to.ID); m == nil || m.unlisted {
			return false, errors.New("the server's name no longer has the address")
		}
	}
	if to.Generation != lease.EndpointGeneration() {
		return true, errOtherCluster
	}
	return u.sendKeepAlive(ctx, to, lease)
}

// sendKeepAlive sends the request of warm. That is a lookup of the API servers, which may all be
// replaced during a rest. Where there is no discovery, it is a health check.
func (u *usage) sendKeepAlive(ctx context.Context, to *upstream.Upstream, lease *auth.Lease) (again bool, err error) {
	c, h := u.cluster, http.Header{}
	endpoint, discovers, path := c.kubeconfig.Endpoint(), c.discovery.allowed(), endpoints.Path
	if discovers {
		options := header.Options{DefaultUserAgent: c.route.UserAgent, SchemeHTTP: to.URL.Scheme == "http"}
		header.Rebuild(h, http.Header{"Accept": {"application/json"}}, lease.Header(), options)
	} else {
		path, h = c.config.Load().HealthCheck.Path, http.Header{"Accept": {hosts.Accept}, "User-Agent": {c.route.UserAgent}}
		setAuthorization(h, to.URL, lease)
	}
	h[hosts.ViaHeader] = []string{c.route.Mark.String()}
	resp, err := to.Own().Watch(ctx, &h1.Request{Method: http.MethodGet, Target: to.Path + path, Host: to.URL.Host, Header: h})
	if err != nil {
		return true, err
	}
	defer resp.Body.Close()
	c.outage.end()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if discovers && err == nil && to.Origin == endpoint.Origin {
		if err := c.discovery.apply(ctx, endpoint, resp.StatusCode, body); err != nil {
			c.log.Debug("cannot discover API servers", zap.Error(err))
		}
	}
	return resp.ProtoMajor == 2 && resp.StatusCode != http.StatusUnauthorized, err
}

// withheld reports whether a probe's result may be due to the rest alone, during which the exec
// plugin is not asked for a credential. Such a result must change no state.
func (u *usage) withheld(id string, r health.Result) bool {
	if !u.gate.Resting() {
		return false
	}
	if _, fromFile := u.cluster.kubeconfig.Expiry(); fromFile {
		return false
	}
	switch r.Kind {
	case health.Credential:
		return true
	case health.Unproved:
		return r.CredentialErr != nil
	case health.Pass: // a server that refuses anonymous requests passes, whatever its health
		return r.CredentialErr != nil && (r.Code != http.StatusOK || u.cluster.group.State(id) == health.Misconfigured)
	default:
		return false
	}
}
