package forward

import (
	"cmp"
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

const (
	// refusalMemory is how long a 401 is remembered.
	refusalMemory = 10 * time.Minute
	// askInterval is the least time between two rounds of [Cluster.askServers], and askTimeout limits one.
	askInterval = 30 * time.Second
	askTimeout  = 2 * time.Second
)

// refusals owns what a cluster knows about credentials that have got a 401. That has two uses:
//
//   - An API server closes an HTTP/2 connection after a 401 (k8s.io/apiserver,
//     pkg/endpoints/filters/authentication.go), which delays or aborts the requests of other clients. So a
//     credential whose latest response was a 401 uses HTTP/1.1.
//   - A server that lacks a service account key or a client CA refuses credentials that the others accept. The
//     health checks notice that for the kubeconfig's credential: see [exchange.retryKubeconfigsCredential]. For a configured one, the other servers are
//     asked. While they disagree, the credential is "disputed", and avoids those that refuse it.
type refusals struct {
	checks sync.Map // *credentialCheck by *auth.Credential, which is nil for the kubeconfig's
}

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

type refusal struct {
	lease *auth.Lease // nil if a renewed lease was refused too, so that the next one is no more promising
	last  *auth.Lease // the one that was refused
	at    time.Time
}

type credentialCheck struct {
	latest atomic.Pointer[refusal] // nil unless the latest response was a 401
	turn   chan struct{}           // has capacity 1; whoever has filled it may ask the servers, and replace result
	result atomic.Pointer[acceptance]
}

// acceptance says which upstreams accept a credential. It does not change.
type acceptance struct {
	accepting, refusing []string
	asked               time.Time
}

func (a *acceptance) due() bool { return time.Since(a.asked) >= askInterval }

// find returns a credential's check, or nil if it has not been refused recently.
func (r *refusals) find(credential *auth.Credential) *credentialCheck {
	found, _ := r.checks.Load(credential)
	check, _ := found.(*credentialCheck)
	return check
}

// of returns a credential's check, which may be new.
func (r *refusals) of(credential *auth.Credential) *credentialCheck {
	fresh := &credentialCheck{turn: make(chan struct{}, 1)}
	fresh.result.Store(&acceptance{asked: time.Now().Add(-askInterval)})
	check, known := r.checks.LoadOrStore(credential, fresh)
	if !known { // a reload may have replaced other credentials
		for key, old := range r.checks.Range {
			if old.(*credentialCheck).expired() {
				r.checks.Delete(key)
			}
		}
	}
	return check.(*credentialCheck)
}

func (c *credentialCheck) expired() bool {
	last := c.latest.Load()
	return time.Since(c.result.Load().asked) >= refusalMemory && (last == nil || time.Since(last.at) >= refusalMemory)
}

// expected reports whether a lease of a credential is likely to be refused.
func (r *refusals) expected(with Credentials, lease *auth.Lease) bool {
	if check := r.find(configured(with)); check != nil {
		last := check.latest.Load()
		return last != nil && cmp.Or(last.lease, lease) == lease
	}
	return false
}

// note records the status of an API server's response to a lease that was sent at the given time, or 0 if
// there was none.
func (r *refusals) note(with Credentials, lease *auth.Lease, sent time.Time, status int) {
	if status == http.StatusUnauthorized {
		check := r.of(configured(with))
		next := &refusal{lease: lease, last: lease, at: time.Now()}
		if last := check.latest.Load(); last != nil && last.lease != lease {
			next.lease = nil
		}
		check.latest.Store(next)
	} else if check := r.find(configured(with)); check != nil && status != 0 && !Transient(status) {
		if last := check.latest.Load(); last != nil && !sent.Before(last.at) {
			check.latest.Store(nil)
		}
	}
}

// LastRefusal returns the lease of the kubeconfig's credential with which a request has last got a 401, and when that
// was. Both are zero if a later request has been accepted.
func (c *Cluster) LastRefusal() (*auth.Lease, time.Time) {
	if check := c.refusals.find(nil); check != nil {
		if latest := check.latest.Load(); latest != nil {
			return latest.last, latest.at
		}
	}
	return nil, time.Time{}
}

// dispute returns a credential's check and its result if the servers disagree, and otherwise nil.
func (r *refusals) dispute(credential *auth.Credential) (*credentialCheck, *acceptance) {
	if check := r.find(credential); check != nil {
		if a := check.result.Load(); len(a.accepting) > 0 && len(a.refusing) > 0 && time.Since(a.asked) < refusalMemory {
			return check, a
		}
	}
	return nil, nil
}

// Dispute returns the upstreams that accept and that refuse a credential, or nothing unless there are both.
func (c *Cluster) Dispute(credential *auth.Credential) (accepting, refusing []string) {
	if _, a := c.refusals.dispute(credential); a != nil {
		return a.accepting, a.refusing
	}
	return nil, nil
}

var credentialCheckGuard = guard.At("check of a disputed credential")

// serversRefusing returns the upstreams that refuse a disputed credential. If that result is old, the servers
// are asked again in the background, for at most askTimeout.
func (c *Cluster) serversRefusing(with Credentials) []string {
	check, a := c.refusals.dispute(configured(with))
	if a == nil {
		return nil
	}
	if a.due() {
		select {
		case check.turn <- struct{}{}:
			credentialCheckGuard.Go(func() { c.askServers(check, with, "") }, func() { <-check.turn })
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
	check := c.refusals.of(credential)
	select {
	case check.turn <- struct{}{}:
		defer func() { <-check.turn }()
	case <-ctx.Done():
		return choice{}
	}
	c.askServers(check, with, refuser)
	a := *check.result.Load()
	isRefuser := func(id string) bool { return id == refuser }
	a.accepting = slices.DeleteFunc(slices.Clone(a.accepting), isRefuser)
	a.refusing = append(slices.DeleteFunc(slices.Clone(a.refusing), isRefuser), refuser)
	check.result.Store(&a)
	r.Tried = slices.Concat(r.Tried, a.refusing)
	return c.pickAlternative(refuser, r)
}

// askServers tries a credential at each READY server but one, if that is due. The caller has the check's turn.
func (c *Cluster) askServers(check *credentialCheck, with Credentials, except string) {
	r := balancer.Request{Own: true, Claim: &c.configured}
	servers := c.alternatives(except, r)
	before := check.result.Load()
	if len(servers) == 0 || !before.due() {
		return
	}
	slices.Sort(servers)
	// The result is for all clients of the credential, so it does not end with one client's request.
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	lease, err := with.Lease(auth.Unattended(ctx))
	codes := make([]int, len(servers)) // 0 without a response
	var asking sync.WaitGroup
	for i := 0; i < len(servers) && err == nil; i++ {
		if at, ok := c.Pool.PickMember(servers[i], r); ok {
			credentialCheckGuard.GoIn(&asking, func() {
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
