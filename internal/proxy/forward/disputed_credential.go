package forward

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// A server that lacks a service account key or a client CA refuses credentials that the others accept. The
// health checks notice that for the kubeconfig's credential. When a server refuses a configured credential and
// there is no newer one, the other servers are asked. While they disagree, the credential is "disputed", and
// is sent only to those that do not refuse it.

// WrappedCredential is a [Credentials] that stands for a configured credential.
type WrappedCredential interface{ Unwrap() *auth.Credential }

// configured returns the configured credential behind c, or nil if there is none.
func configured(c Credentials) *auth.Credential {
	if wrapped, ok := c.(WrappedCredential); ok {
		return wrapped.Unwrap()
	}
	credential, _ := c.(*auth.Credential)
	return credential
}

// credentialChecks has a *credentialCheck for each *auth.Credential that a server has recently refused.
type credentialChecks struct{ sync.Map }

type credentialCheck struct {
	turn   chan struct{} // has capacity 1; whoever has filled it may ask the servers, and replace result
	result atomic.Pointer[acceptance]
}

// acceptance says which upstreams accept a credential. It does not change.
type acceptance struct {
	accepting, refusing []string
	asked               time.Time
}

func (a *acceptance) due() bool { return time.Since(a.asked) >= comparisonPause }

// dispute returns a credential's check and its result if the servers disagree, and otherwise nil.
func (all *credentialChecks) dispute(credential *auth.Credential) (*credentialCheck, *acceptance) {
	if found, ok := all.Load(credential); ok {
		check := found.(*credentialCheck)
		if a := check.result.Load(); len(a.accepting) > 0 && len(a.refusing) > 0 && time.Since(a.asked) < errorMemory {
			return check, a
		}
	}
	return nil, nil
}

// of returns a credential's check, which may be new.
func (all *credentialChecks) of(credential *auth.Credential) *credentialCheck {
	fresh := &credentialCheck{turn: make(chan struct{}, 1)}
	fresh.result.Store(&acceptance{asked: time.Now().Add(-comparisonPause)})
	check, known := all.LoadOrStore(credential, fresh)
	if !known { // a reload may have replaced other credentials
		for key, old := range all.Range {
			if time.Since(old.(*credentialCheck).result.Load().asked) >= errorMemory {
				all.Delete(key)
			}
		}
	}
	return check.(*credentialCheck)
}

// Dispute returns the upstreams that accept and that refuse a credential, or nothing unless there are both.
func Dispute(c *Cluster, credential *auth.Credential) (accepting, refusing []string) {
	if _, a := c.credentialChecks.dispute(credential); a != nil {
		return a.accepting, a.refusing
	}
	return nil, nil
}

var askingServers = guard.At("check of a disputed credential")

// serversRefusing returns the upstreams that refuse a disputed credential. If that result is old, the servers
// are asked again in the background, for at most rescueTimeout.
func (c *Cluster) serversRefusing(with Credentials) []string {
	credential := configured(with)
	if credential == nil {
		return nil
	}
	check, a := c.credentialChecks.dispute(credential)
	if a == nil {
		return nil
	}
	if a.due() {
		select {
		case check.turn <- struct{}{}:
			askingServers.Go(func() { c.askServers(check, with, "") }, func() { <-check.turn })
		default:
		}
	}
	return a.refusing
}

// pickAccepting records that an upstream refuses a credential, and begins an attempt at one that accepts it, or
// has not said whether it does.
func (c *Cluster) pickAccepting(ctx context.Context, with Credentials, refuser string, r balancer.Request) choice {
	credential := configured(with)
	if credential == nil || c.Hosts.Any() { // another host may not have heard of a revocation yet
		return choice{}
	}
	check := c.credentialChecks.of(credential)
	select {
	case check.turn <- struct{}{}:
		defer func() { <-check.turn }()
	case <-ctx.Done():
		return choice{}
	}
	c.askServers(check, with, refuser)
	a := *check.result.Load()
	a.accepting, a.refusing = excluding(a.accepting, refuser), including(a.refusing, refuser)
	check.result.Store(&a)
	r.Tried = slices.Concat(r.Tried, a.refusing)
	return c.pickAlternative(refuser, r)
}

// askServers tries a credential at each READY server but one, if that is due. The caller has the check's turn.
func (c *Cluster) askServers(check *credentialCheck, with Credentials, except string) {
	r := balancer.Request{Own: true, Claim: &c.configured}
	servers, before := c.alternatives(except, r), check.result.Load()
	if len(servers) == 0 || !before.due() {
		return
	}
	slices.Sort(servers)
	// The result is for all clients of the credential, so it does not end with one client's request.
	ctx, cancel := context.WithTimeout(context.Background(), rescueTimeout)
	defer cancel()
	lease, err := with.Lease(auth.Unattended(ctx))
	codes := make([]int, len(servers)) // 0 without a response
	var asking sync.WaitGroup
	for i := 0; i < len(servers) && err == nil; i++ {
		if at, ok := c.Pool.PickMember(servers[i], r); ok {
			askingServers.Join(&asking, func() {
				got, _ := c.callAt(ctx, at, lease, Call{
					Method: http.MethodGet, Path: "/api", Claim: r.Claim, accept: "application/json",
					background: true, fresh: true,
				})
				codes[i] = got.Status
			})
		}
	}
	asking.Wait()
	a := &acceptance{asked: time.Now()}
	for i, id := range servers {
		switch code := codes[i]; {
		case code == http.StatusUnauthorized:
			a.refusing = append(a.refusing, id)
		case code == http.StatusOK, code == http.StatusForbidden, slices.Contains(before.accepting, id):
			a.accepting = append(a.accepting, id)
		}
	}
	check.result.Store(a)
}

// retryRefused chooses a server that accepts the credential that the current attempt's server has refused. A
// request of any method may go there, because it was not processed.
func (x *exchange) retryRefused() (next choice, more bool) {
	s, from := &x.retry, x.at.ID()
	if x.at.outcome != outcomeUnauthorized || !x.Body.rewindable() {
		return choice{}, false
	}
	s.avoid.add(wasTried, from)
	if next = x.Cluster.pickAccepting(x.HTTP.Context(), x.Sender.Credentials(), from, s.balancerRequest(byBalancer)); next.ok {
		x.discardForRetry(outcomeUnauthorized.label)
		if accepting, _ := Dispute(x.Cluster, configured(x.Sender.Credentials())); slices.Contains(accepting, next.ID()) {
			s.moveWithCredential(from, next.ID())
		}
	}
	return next, next.ok
}

// moveWithCredential moves the client from a server that refuses its credential.
func (r *Request) moveWithCredential(from, to string) {
	if r.sticky() && !r.responseBegun() && r.Cluster.comparisons.allowMove(r.Account.Key, time.Now()) {
		r.move(from, to, serverError{http.StatusUnauthorized, "the server refuses a credential that another accepts"})
	}
}
