package forward

import (
	"github.com/kuberelay/kuberelay/balancer"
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

// outcome returns what the upstream's circuit breaker counts for a verdict. Consecutive failures of
// the same client count only once. The reason is that a client may know a request that fails at
// every API server, such as one that crashes its handler, and that client must not open the
// breakers for everybody. A failure to connect always counts, and so does a silence that a probe
// has confirmed.
func (a Account) outcome(u *upstream.Upstream, v verdict) balancer.Outcome {
	switch v {
	case verdictLost, verdictTimeout, verdictUnavailable, verdictMismatched:
		if a.Client != nil && u.FailedAgain(a.Client) {
			return balancer.Neutral
		}
	}
	return v.breaker
}

// deferToProbe changes the verdict on a client's repeated failure at an upstream, so that a probe
// decides about the upstream's health. Otherwise one client could keep servers SUSPECT, and thereby
// steer the requests of other clients. Call deferToProbe before outcome, because outcome records
// the failure.
func (a Account) deferToProbe(u *upstream.Upstream, v verdict) verdict {
	if (v == verdictLost || v == verdictTimeout) && a.Client != nil && u.FailedLast(*a.Client) {
		v.observe = ObserveDoubt
	}
	return v
}
