package forward

import "slices"

// avoidReason is a set of reasons for a request to avoid an upstream.
type avoidReason uint8

const (
	// The request was sent there, or has lost its stream or its write there. A wait for an upstream ends this.
	wasTried avoidReason = 1 << iota
	// It was the request's fallback since the time limits last began.
	wasFallback
	// It refuses the request's credential, which another server accepts.
	refusesCredential
	// It has recently failed this kind of request for this client.
	failedKind
	// The same, and so this request is steered away from it.
	steeredAway
	// It has responded to this request with a server error. Only this outlasts one run of the retry loop.
	failedRequest
)

// What each way of choosing an upstream avoids.
const (
	// The balancer moves a sticky client away from what it has to skip, so it is not given the other reasons.
	byBalancer = wasTried
	byFallback = wasTried | wasFallback
	// Steering replaces the balancer's choice, if there is another server.
	bySteering = wasTried | refusesCredential | steeredAway
	byHedge    = wasTried | refusesCredential
	byRescue   = wasTried | refusesCredential | failedKind
)

// avoidList says which upstreams a request avoids, and why. It is empty for a request without errors.
type avoidList []avoidedUpstream

type avoidedUpstream struct {
	id  string
	why avoidReason
}

func (l *avoidList) add(why avoidReason, ids ...string) {
	for _, id := range ids {
		if i := slices.IndexFunc(*l, func(u avoidedUpstream) bool { return u.id == id }); i >= 0 {
			(*l)[i].why |= why
		} else {
			*l = append(*l, avoidedUpstream{id, why})
		}
	}
}

// forget removes reasons from the given upstreams, or from all if none is given.
func (l *avoidList) forget(why avoidReason, ids ...string) {
	for i, u := range *l {
		if len(ids) == 0 || slices.Contains(ids, u.id) {
			(*l)[i].why &^= why
		}
	}
	*l = slices.DeleteFunc(*l, func(u avoidedUpstream) bool { return u.why == 0 })
}

// ids returns the upstreams that have any of the reasons.
func (l *avoidList) ids(why avoidReason) (ids []string) {
	for _, u := range *l {
		if u.why&why != 0 {
			ids = append(ids, u.id)
		}
	}
	return ids
}

func (l *avoidList) has(id string, why avoidReason) bool { return slices.Contains(l.ids(why), id) }
