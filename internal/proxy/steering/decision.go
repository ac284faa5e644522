package steering

import (
	"maps"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/backoff"
)

const (
	// retryAfter is how long after its error a server is tried again, and how long a scope is not compared after
	// all servers have failed it.
	retryAfter = 30 * time.Second
	// errorMemory is how long an error is remembered. It also limits the backoff for writes.
	errorMemory = 10 * time.Minute
	// rescuesToConfirm is how many rescued reads in a row confirm that a server is worse.
	rescuesToConfirm = 5
	// maxPausedScopes is how many scopes are paused one by one. A further one pauses their whole kind.
	maxPausedScopes = 8
)

// history is what one client has seen of one kind of request.
type history struct {
	failures map[string]failure   // by upstream, until it succeeds or all servers have failed
	errorAt  map[string]time.Time // each upstream's latest error, also after that
	pausedAt map[Scope]time.Time  // when all servers have failed a scope
}

// failure is one upstream's series of errors.
type failure struct {
	err   ServerError // the latest
	scope Scope
	at    time.Time

	rescues   int
	steers    bool
	confirmed bool
	retryAt   time.Time     // when the steering ends or has its next trial; zero until another server has been compared
	backoff   time.Duration // replaces retryAfter once a write has been a trial
}

// expire forgets what is too old to matter.
func (h *history) expire(now time.Time) {
	maps.DeleteFunc(h.failures, func(_ string, f failure) bool { return now.Sub(f.at) >= errorMemory+f.backoff })
	maps.DeleteFunc(h.errorAt, func(_ string, at time.Time) bool { return now.Sub(at) >= errorMemory })
	maps.DeleteFunc(h.pausedAt, func(_ Scope, at time.Time) bool { return now.Sub(at) >= retryAfter })
}

// paused reports whether the requests in a scope are neither compared nor steered.
func (h *history) paused(s Scope) bool {
	return !h.pausedAt[s].IsZero() || len(h.pausedAt) > maxPausedScopes
}

// Attempt is an attempt that has got a server error.
type Attempt struct {
	Upstream string
	Err      ServerError
	Others   []string // the servers that could take the upstream's place
	FailedAt []string // the upstreams that have failed this very request
}

// addError records an error, or pauses its scope if all servers have now failed that.
func (h *history) addError(s Scope, a Attempt, now time.Time) {
	if h.errorAt[a.Upstream] = now; h.paused(s) {
		return
	}
	f := h.failures[a.Upstream]
	f.err, f.scope, f.at, f.retryAt = a.Err, s, now, time.Time{}
	h.failures[a.Upstream] = f
	mayWork := slices.DeleteFunc(slices.Clone(a.Others), func(id string) bool {
		return slices.Contains(a.FailedAt, id) || h.failures[id].scope == s && now.Sub(h.failures[id].at) < retryAfter
	})
	switch {
	case len(mayWork) == 0 && len(a.Others) > 0:
		clear(h.failures)
		h.pausedAt[s] = now
	case !slices.ContainsFunc(mayWork, func(id string) bool { return h.failures[id].at.IsZero() }):
		for _, id := range mayWork { // no other server is left, and these errors are old, or in another scope
			delete(h.failures, id)
		}
	}
}

// Choice is the balancer's choice of an upstream that has failed the request's kind.
type Choice struct {
	Upstream  string
	Write     bool // the request is no read
	CanRescue bool // the retry budget would allow a rescue
}

// steer reports whether a request avoids the chosen upstream. Otherwise it may be that upstream's trial.
func (h *history) steer(s Scope, c Choice, now time.Time) bool {
	f, failed := h.failures[c.Upstream]
	switch {
	case !failed || h.paused(s):
		return false
	case f.rescues > 0 && !c.CanRescue, f.steers && (f.retryAt.IsZero() || now.Before(f.retryAt)):
		return true
	case f.confirmed && c.Write:
		f.backoff = backoff.Next(f.backoff, 2*retryAfter, errorMemory)
	}
	f.steers, f.retryAt = f.confirmed, now.Add(retryAfter)
	h.failures[c.Upstream] = f
	return false
}

// Result is how a request has ended.
type Result struct {
	Upstream     string // of its last attempt
	Succeeded    bool
	Refused      bool     // it has got a 4xx, or another error that is the client's own
	FailedAt     []string // the upstreams that have returned a server error
	SteeredFrom  string
	First        string // the balancer's first choice among those
	Sticky       bool
	OtherVersion bool // it has gone to a server of another version
}

// Actions are what follows a [Result].
type Actions struct {
	Rescued bool        // count a rescue against [Result.First]
	Move    bool        // move the client from there to the server that has succeeded
	Err     ServerError // the error of that first server
}

// end applies a request's result. mayMove is false if the client has just moved.
func (h *history) end(s Scope, r Result, mayMove bool) (do Actions) {
	if r.Succeeded {
		delete(h.failures, r.Upstream)
	}
	for id, f := range h.failures {
		steered, failed := id == r.SteeredFrom, slices.Contains(r.FailedAt, id)
		if h.paused(s) || !steered && !failed {
			continue
		}
		confirms := false
		switch {
		case steered && r.Succeeded:
			confirms = f.scope == s
		case r.Succeeded:
			f.rescues++
			confirms, do.Rescued = f.rescues >= rescuesToConfirm, do.Rescued || id == r.First
		case failed:
			f.steers = true
		case !r.Refused && r.FailedAt == nil:
			// The other server may be the worse one. But a 404 may be right, as for each new object of an apply.
			f.steers = f.confirmed
		}
		if f.retryAt.IsZero() && (r.Succeeded || r.FailedAt == nil) {
			f.retryAt = f.at.Add(max(retryAfter, f.backoff))
		}
		if id == r.First { // other policies than sticky bind no client, so their move is only reported
			do.Move, do.Err = confirms && mayMove && !r.OtherVersion && (r.Sticky || !f.confirmed), f.err
		}
		if confirms {
			stays := id != r.First || !do.Move || !r.Sticky
			f.steers, f.confirmed = stays, stays
		}
		h.failures[id] = f
	}
	return do
}
