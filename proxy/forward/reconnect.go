package forward

import (
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/proxy/hedge"
)

// A load balancer or a NAT may stop forwarding a connection but still acknowledge its packets.
// Until a ping times out, which HTTP/1.1 lacks, such a dead connection looks like a slow response. A read that gets no
// response on a reused connection is therefore repeated at the same upstream over a new connection,
// unless silence.Reads knows that the upstream is merely slow.

const (
	// reconnectAfter is how long such a read waits. The actual wait may be up to 50 % longer.
	reconnectAfter = 1500 * time.Millisecond
	// deadConnAfter is how long the first connection must be unresponsive before a 403 or 404 from the new
	// connection is accepted. Behind a load balancer, that response may come from a server of
	// another version.
	deadConnAfter = 2500 * time.Millisecond
)

// mayReconnect reports whether the request may be repeated over a new connection. Requests that reach
// a pod or a service may not, except for logs, because the effect of a second GET there is unknown.
func (r *Request) mayReconnect() bool {
	reachesBackend := r.Target.ReachesBeyond() && r.Target.Subresource != "log"
	if !r.isGetOrHead() || !r.Body.empty() || reachesBackend {
		return false
	}
	c := r.Cluster.Settings().Hedge
	return c.After != hedge.Off && c.Budget > 0
}

// isCheapRead reports whether a read costs an API server little work until the response headers. Long
// lists are not cheap, and neither are paths such as /metrics and /debug/pprof.
func (r *Request) isCheapRead() bool {
	if !r.Target.IsResource {
		return strings.HasPrefix(r.Path, "/api") || r.Path == "/version"
	}
	return r.Target.Verb != "list" || isShortList(r.HTTP.URL.RawQuery)
}

// reconnect repeats a late read over a new connection if that is allowed and promising. It returns
// the call whose result counts: the late call or the new one.
func (x *exchange) reconnect(late *httpclient.Call) *httpclient.Call {
	if !x.mayReconnect() || !x.retry.mayHedge() ||
		endsBefore(late, x.attempt.sent.Add(reconnectAfter)) || !late.Reused() {
		return late
	}
	u := x.attempt.Value()
	wanted := func() bool {
		return u.Silence.RepeatMayHelp(x.Account.Key, x.attempt.sent, x.isCheapRead()) &&
			!x.Cluster.Pool.PausedFor(u.ID, x.Account.Claim)
	}
	for !wanted() {
		if endsBefore(late, time.Now().Add(unresponsiveInterval)) {
			return late
		}
	}
	release, ok := u.Reconnect(x.Account.name(), late.Done())
	if !ok {
		return late
	}
	defer release()
	for !late.Ended() && wanted() && x.Permit.Check() == nil {
		if winner := x.repeat(late); winner != late || !x.retry.mayHedge() {
			return winner
		}
		// A load balancer may have given the new connection to its dead backend too.
		endsBefore(late, time.Now().Add(reconnectAfter))
	}
	return late
}

// repeat races a late read against a repeat at the same upstream, records what that shows about the
// upstream, and returns the winner. A repeat that fails shows nothing.
func (x *exchange) repeat(late *httpclient.Call) *httpclient.Call {
	u := x.attempt.Value()
	again := choice{Attempt: x.Cluster.Pool.Again(x.attempt.Attempt, x.Kind), ok: true}
	defer again.release() // in case the attempt is never sent, as after a panic
	winner, sent := x.race(late, &again)
	switch {
	case winner != late:
		u.CloseUnpinged() // other connections of that age are probably dead too, and a write would hang
	case late.Ended():
		_, err := late.Result()
		gaveUpOnBoth := err != nil && sent && (neterr.IsTimeout(err) || x.HTTP.Context().Err() != nil)
		if err == nil || gaveUpOnBoth {
			u.Silence.NoteSlowFor(x.Account.Key)
		}
	}
	return winner
}

// endsBefore waits for a call's result until a deadline, and reports whether the result has
// arrived.
func endsBefore(call *httpclient.Call, deadline time.Time) bool {
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case <-call.Done():
	case <-timer.C:
	}
	return call.Ended()
}
