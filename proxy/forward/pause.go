package forward

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// A server that has responded with Retry-After gets nothing that kuberelay sends on its own until
// that time has passed. Clients' requests still reach the server, as they do through kubectl proxy.
// This file decides which responses pause a server, and the balancer tracks the pause.
//
// API Priority and Fairness throttles a flow, not a server, so its 429 pauses the server only for the
// client that got it. [Account.Claim] identifies that client. A nil claim means the kubeconfig's user.

// ErrRetryAfter means that kuberelay did not send one of its own requests, because the upstream is
// paused, or that the upstream has throttled the request.
var ErrRetryAfter = errors.New("the server has answered with Retry-After, and that time has not passed")

// RetryAfter returns how long a 429 or 503 asks the client to wait, or 0 for other responses. Like
// client-go, it understands only a number of seconds.
func RetryAfter(resp *http.Response) time.Duration {
	if resp.StatusCode != http.StatusTooManyRequests && resp.StatusCode != http.StatusServiceUnavailable {
		return 0
	}
	seconds, _ := strconv.ParseUint(firstValue(resp.Header, "Retry-After"), 10, 16) // 0 if it is not a number
	return time.Duration(seconds) * time.Second
}

// resuming reports whether the next attempt resumes a stream. kuberelay makes such an attempt on its
// own, without a new request from the client.
func (s *retryState) resuming() bool { return s.responseBegun && !s.repeating }

// mayPause reports whether a Retry-After in the response to this request is about the upstream. It may
// instead come from a pod, a service, an aggregated API, or a disruption budget that refuses an eviction.
func (r *Request) mayPause() bool {
	t := r.Target
	return !t.ReachesBeyond() && t.Subresource != "eviction" && !r.Cluster.Groups.Aggregated(t.Group, t.Version)
}

// pauses is like mayPause for one response. If the group is not known yet, it may be aggregated, so the
// response can pause the upstream only for its own client.
func (r *Request) pauses(resp *http.Response) bool {
	mayBeAggregated := r.MayBeAggregated() || r.mayBeAggregatedDiscovery(resp)
	return r.mayPause() && (!mayBeAggregated || throttlesClient(resp))
}

// throttlesClient recognises a 429 of API Priority and Fairness.
func throttlesClient(resp *http.Response) bool {
	return resp.StatusCode == http.StatusTooManyRequests && firstValue(resp.Header, flowSchemaHeader) != ""
}

// noteRetryAfter pauses an upstream that has responded with Retry-After, unless the reason is a webhook's
// denial, or a watch cache that is not ready. Such a cache concerns only one resource, and may stay unready
// for as long as a conversion webhook is down.
func (c *Cluster) noteRetryAfter(id string, client *balancer.Claim, resp *http.Response) {
	d := RetryAfter(resp)
	if d == 0 || coldCache(resp) || isDenial(resp) {
		return
	}
	if throttlesClient(resp) {
		c.Pool.PauseFor(id, client, d)
	} else {
		c.Pool.Pause(id, d)
	}
}

// sendOwn sends one of kuberelay's own requests to a given upstream, without asking the balancer to
// choose. It returns [ErrRetryAfter] while the upstream is paused for the client.
func (c *Cluster) sendOwn(
	ctx context.Context, client *balancer.Claim, u *upstream.Upstream, conns *upstream.Connections,
	r *httpclient.Request,
) (*http.Response, error) {
	if c.Pool.PausedFor(u.ID, client) {
		return nil, ErrRetryAfter
	}
	resp, err := conns.Do(ctx, r)
	if err == nil {
		c.noteRetryAfter(u.ID, client, resp)
	}
	return resp, err
}

// sendBesideLog is like sendOwn for a request that accompanies a followed log. As with the log itself, a
// Retry-After pauses nothing. It may come from the node, or from a host's limit for this one client.
func (c *Cluster) sendBesideLog(
	ctx context.Context, client *balancer.Claim, u *upstream.Upstream, conns *upstream.Connections,
	r *httpclient.Request,
) (*http.Response, error) {
	if c.Pool.PausedFor(u.ID, client) {
		return nil, ErrRetryAfter
	}
	return conns.Do(ctx, r)
}
