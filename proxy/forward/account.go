package forward

import (
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Account identifies the client of a request to the balancer and to the circuit breakers.
type Account struct {
	// Key is the identity that the balancer binds to an upstream.
	Key string
	// Client is the name of the client. It is nil if the listener does not tell clients apart.
	Client *string
	// Claim is the client's share of the retry budget. It keeps a client whose requests fail
	// everywhere from using up the retries of other clients. It is nil if there is only one client.
	Claim *balancer.Claim
	// Latencies are those of the client's own reads. They are nil if there is only one client.
	Latencies *Latencies
}

// name returns the client's name, or "" if the listener does not tell clients apart.
func (a Account) name() string {
	if a.Client == nil {
		return ""
	}
	return *a.Client
}

// breakerOutcome returns what the upstream's circuit breaker counts for an outcome. Consecutive
// failures of the same client count only once: its request may fail at every API server, for example
// by crashing the handler, and must not open the breakers for everybody. Connection failures always
// count, and so does a hang that a probe has confirmed.
func (a Account) breakerOutcome(u *upstream.Upstream, o outcome) balancer.Outcome {
	switch o {
	case outcomeReset, outcomeTimeout, outcomeUnavailable, outcomeMismatched:
		if a.Client != nil && u.FailedAgain(a.Client) {
			return balancer.Neutral
		}
	}
	return o.breaker
}

// deferToProbe makes a client's repeated failure at an upstream trigger a probe, instead of changing
// the upstream's health directly. Otherwise one client could keep servers SUSPECT, and so steer the
// requests of other clients. Call it before breakerOutcome, which records the failure.
func (a Account) deferToProbe(u *upstream.Upstream, o outcome) outcome {
	if (o == outcomeReset || o == outcomeTimeout) && a.Client != nil && u.FailedLast(*a.Client) {
		o.observe = health.RequestFailed
	}
	return o
}
