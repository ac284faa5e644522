package forward

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// A server that has answered with Retry-After gets nothing that kuberelay sends on its own until
// that time has passed. Clients' requests still reach the server, as they do through kubectl
// proxy. This file decides which answers count, and the balancer keeps the time.

// ErrRetryAfter is why a request of kuberelay's own was not sent.
var ErrRetryAfter = errors.New("the API server has answered with Retry-After, and that time has not passed")

// RetryAfter returns the time for which a 429 or a 503 asks its sender to wait; 0 for other
// responses. Like client-go, it understands only a number of seconds.
func RetryAfter(resp *http.Response) time.Duration {
	if resp.StatusCode != http.StatusTooManyRequests && resp.StatusCode != http.StatusServiceUnavailable {
		return 0
	}
	seconds, _ := strconv.ParseUint(firstValue(resp.Header, "Retry-After"), 10, 16) // 0 if it is not a number
	return time.Duration(seconds) * time.Second
}

// own reports whether kuberelay makes the next attempt on its own: a stream goes on.
func (x *exchange) own() bool { return x.Result.Code != 0 && !x.repeating }

// noteRetryAfter pauses an upstream that has answered the request with Retry-After, unless the
// answer is about something else than the upstream: a pod, a service, an aggregated API, or the
// disruption budget that refuses an eviction.
func noteRetryAfter(x *exchange, resp *http.Response) {
	if t := x.Target; RetryAfter(resp) > 0 && !t.ReachesBeyond() && t.Subresource != "eviction" && !x.Cluster.Groups.Aggregated(t.Group, t.Version) {
		x.Cluster.noteRetryAfter(x.at.ID(), resp)
	}
}

// noteRetryAfter pauses an upstream that has answered with Retry-After. A watch cache that is not
// ready concerns one resource, and may stay so for as long as a conversion webhook is down.
func (c *Cluster) noteRetryAfter(id string, resp *http.Response) {
	if d := RetryAfter(resp); d > 0 && !coldCache(resp) {
		c.Pool.Pause(id, d)
	}
}

// sendOwn sends a request of kuberelay's own to an upstream that the balancer has not chosen for
// it. It returns [ErrRetryAfter] while the upstream is paused.
func (c *Cluster) sendOwn(ctx context.Context, u *upstream.Upstream, over *upstream.Connections, r *h1.Request) (*http.Response, error) {
	if c.Pool.Paused(u.ID) {
		return nil, ErrRetryAfter
	}
	resp, err := over.Do(ctx, r)
	if err == nil {
		c.noteRetryAfter(u.ID, resp)
	}
	return resp, err
}
