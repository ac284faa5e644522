package forward

import (
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Account is whom the balancer holds responsible for a request.
type Account struct {
	// Key is the identity that the balancer binds to an upstream.
	Key string
	// Client is the name of the client; nil: the listener does not tell clients apart.
	Client *string
	// Claim is the client's share of the retry budget, so that a client whose requests fail
	// everywhere cannot use up the others'; nil: there is one client.
	Claim *balancer.Claim
}

// outcome is what the circuit breaker of the upstream counts for a verdict. Failures of one
// client count once, until another client has one: a client may know a request that fails at
// every API server, such as one that crashes its handler, and must not open the breakers for
// everybody. Failures to connect, and a silence that a probe has found too, always count.
func (a Account) outcome(u *upstream.Upstream, v verdict) balancer.Outcome {
	switch v {
	case verdictLost, verdictTimeout, verdictUnavailable, verdictMismatched:
		if a.Client != nil && u.FailedAgain(a.Client) {
			return balancer.Neutral
		}
	}
	return v.breaker
}

// deferToProbe lets a probe decide about the upstream's health if the same client fails there
// again. Otherwise one client could keep servers SUSPECT, and so steer the others' requests.
// Call deferToProbe before outcome, which notes the failure.
func (a Account) deferToProbe(u *upstream.Upstream, v verdict) verdict {
	if (v == verdictLost || v == verdictTimeout) && a.Client != nil && u.FailedLast(*a.Client) {
		v.observe = ObserveDoubt
	}
	return v
}
