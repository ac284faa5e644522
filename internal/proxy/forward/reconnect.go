package forward

import (
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/proxy/hedge"
)

// A load balancer or a NAT may stop forwarding a connection, and still acknowledge what it
// is sent. Over HTTP/1.1 that looks like a slow answer. So a read that stays unanswered on a
// used connection is also sent to the same upstream over a new one.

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

// reconnect returns the call with the answer: the present attempt's, which is late, or one
// over a new connection.
func reconnect(x *exchange, late *h1.Call) *h1.Call {
	if !reconnects(x) || x.tries.charged+1 >= x.Cluster.Pool.Config().Retry.MaxAttempts ||
		endsBefore(late, x.at.sent.Add(reconnectAfter)) || !late.Reused() {
		return late
	}
	u := x.at.Value()
	release, ok := u.Reconnect(late.Done())
	if !ok {
		return late
	}
	defer release()
	if x.Permit.Check() != nil {
		return late
	}
	again := choice{Attempt: x.Cluster.Pool.Again(x.at.Attempt, x.Kind), ok: true}
	defer again.giveBack() // if it is never sent, as after a panic
	winner := x.race(late, &again)
	if winner != late {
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
