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
	// The same, in this request's namespace or for its pod.
	failedScope
	// It has responded to this request with a server error. Only this outlasts one run of the retry loop.
	failedRequest
)

// What each way of choosing an upstream avoids.
const (
	// The balancer moves a sticky client away from what it has to skip, so it is not given the other reasons.
	byBalancer = wasTried
	byFallback = wasTried | wasFallback
	// A steered request, a rescue and a hedge are optional, and so avoid every server that may fail.
	bySteering = wasTried | refusesCredential | failedKind | failedScope | failedRequest
	// A 401 is certain, so a server that has only failed the request's kind is better.
	afterRefusal = wasTried | refusesCredential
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

// has reports whether an upstream has any of the reasons.
func (l *avoidList) has(id string, why avoidReason) bool {
	return slices.ContainsFunc(*l, func(u avoidedUpstream) bool { return u.why&why != 0 && u.id == id })
}

// needsSteering reports whether some upstream is avoided for a reason that the balancer is not given.
func (l *avoidList) needsSteering() bool {
	const onlyBySteering = bySteering &^ byBalancer
	return slices.ContainsFunc(*l, func(u avoidedUpstream) bool { return u.why&onlyBySteering != 0 })
}
