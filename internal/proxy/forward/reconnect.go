package forward

import (
	"net/http"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/proxy/hedge"
)

// A load balancer or a NAT may stop forwarding a connection, and still acknowledge what it
// is sent. HTTP/1.1 has no ping, so that looks like a slow answer. A read that stays unanswered on a
// used connection is sent to the same upstream over a new one only if the upstream is not
// merely slow, as far as can be told: see upstream.Silence.

const (
	// reconnectAfter is how long such a read waits, or half as much again.
	reconnectAfter = 1500 * time.Millisecond
	// silentAfter is how long the first connection has to be silent for a 403 or a 404 of
	// the new one to count: behind a balancer, that may be the answer of another version.
	silentAfter = 2500 * time.Millisecond
)

// reconnects reports whether the request may be sent over a new connection as well. What a
// pod or a service does with a second GET is not known.
func reconnects(x *exchange) bool {
	if x.HTTP.Method != http.MethodGet && x.HTTP.Method != http.MethodHead || !x.Body.empty() ||
		x.Target.ReachesBeyond() && x.Target.Subresource != "log" || x.Cluster.Hedge == nil {
		return false
	}
	c := x.Cluster.Hedge()
	return c.After != hedge.Off && c.Budget > 0
}

// cheap reports whether a read costs an API server little until the response's header. Long lists
// do not, nor do paths such as /metrics and /debug/pprof.
func cheap(x *exchange) bool {
	if !x.Target.IsResource {
		return strings.HasPrefix(x.Path, "/api") || x.Path == "/version"
	}
	return x.Target.Verb != "list" || short(x.HTTP.URL.RawQuery)
}

// reconnect returns the call with the answer: the present attempt's, which is late, or one
// over a new connection.
func reconnect(x *exchange, late *h1.Call) *h1.Call {
	if !reconnects(x) || x.tries.charged+1 >= x.Cluster.Pool.Config().Retry.MaxAttempts ||
		endsBefore(late, x.at.sent.Add(reconnectAfter)) || !late.Reused() {
		return late
	}
	u := x.at.Value()
	wanted := func() bool {
		return (u.Silence.LostSince(x.at.sent) || cheap(x) && !u.Silence.Slow()) && !x.Cluster.Pool.Paused(u.ID)
	}
	for !wanted() {
		if endsBefore(late, time.Now().Add(silenceTick)) {
			return late
		}
	}
	release, ok := u.Reconnect(late.Done())
	if !ok {
		return late
	}
	defer release()
	if late.Ended() || !wanted() || x.Permit.Check() != nil {
		return late
	}
	again := choice{Attempt: x.Cluster.Pool.Again(x.at.Attempt, x.Kind), ok: true}
	defer again.giveBack() // if it is never sent, as after a panic
	winner := x.race(late, &again)
	if winner == late {
		u.Silence.NoteSlow()
	} else {
		u.CloseIdle() // a write would hang on the other connections of that age
	}
	return winner
}

// endsBefore waits for a call's result, and reports whether it has come before a time.
func endsBefore(call *h1.Call, deadline time.Time) bool {
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case <-call.Done():
	case <-timer.C:
	}
	return call.Ended()
}
