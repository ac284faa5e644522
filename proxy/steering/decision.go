package steering

import (
	"maps"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/backoff"
)

const (
	// retryAfter is how long after its error a server is tried again, and how long a scope is not compared after
	// all servers have failed it.
	retryAfter = 30 * time.Second
	// errorMemory is how long an error is remembered. It also limits the backoff for writes.
	errorMemory = 10 * time.Minute
	// rescuesToConfirm is how many rescued reads in a row confirm that a server is worse.
	rescuesToConfirm = 5
	// maxFailures is how many failures of one kind are remembered. The oldest goes.
	maxFailures = 16
	// maxPausedScopes is how many scopes are paused one by one. A further one pauses their whole kind.
	maxPausedScopes = 8
)

// history is what one client has seen of one kind of request.
type history struct {
	kind     Kind                 // does not change
	failures []Failure            // the oldest first
	verdicts map[string]verdict   // of the upstreams in failures
	errorAt  map[string]time.Time // each upstream's latest error, also if its failures are gone
	pausedAt map[Scope]time.Time  // when all servers have failed a scope
	movedAt  time.Time            // when the client last moved for this kind
}

// Failure is an upstream's latest error in one scope.
type Failure struct {
	Upstream string
	Scope    Scope
	Err      ServerError
	Object   string // the path of a write whose own content may be the cause

	at      time.Time
	rescues int // in a row within the scope, whatever has happened in others
	// An error that was not rescued steers its kind for retryAfter. So that a client with few requests does not
	// fail each time, it also steers the next one of its kind, and the next one in its scope, however late.
	steers, steersNext, steersNextInScope bool
}

func (f *Failure) setSteering(on bool) {
	f.steers = on
	f.steersNext = on
	f.steersNextInScope = on
}

// MayBeClientsOwn reports whether the content of the client's write may have caused the error.
func (f *Failure) MayBeClientsOwn() bool { return f.Object != "" }

// refutedBy reports whether another server's success for a path shows that the request was not the cause.
func (f *Failure) refutedBy(path string) bool { return f.Object == "" || f.Object == path }

// awaitsScope reports whether only a request in its own scope can show that the failure is over.
func (f *Failure) awaitsScope() bool { return f.steersNextInScope || f.rescues > 0 }

// steersIn reports whether the failure steers a request in a scope.
func (f *Failure) steersIn(s Scope, now time.Time) bool {
	recent := f.steers && now.Sub(f.at) < retryAfter
	nextInScope := f.steersNextInScope && f.Scope == s
	return recent || f.steersNext || nextInScope
}

// verdict is what the comparisons have shown about an upstream, since its last success.
type verdict struct {
	rescues   int
	confirmed bool          // all requests of the kind are steered, except for trials
	trialAt   time.Time     // when the next one is due
	backoff   time.Duration // replaces retryAfter once a write has been a trial
}

// forget drops some failures, and the verdicts that rest on them.
func (h *history) forget(which func(Failure) bool) {
	h.failures = slices.DeleteFunc(h.failures, which)
	maps.DeleteFunc(h.verdicts, func(id string, _ verdict) bool {
		return !slices.ContainsFunc(h.failures, func(f Failure) bool { return f.Upstream == id })
	})
}

// expire forgets what is too old to matter.
func (h *history) expire(now time.Time) {
	h.forget(func(f Failure) bool { return now.Sub(f.at) >= errorMemory+h.verdicts[f.Upstream].backoff })
	maps.DeleteFunc(h.errorAt, func(_ string, at time.Time) bool { return now.Sub(at) >= errorMemory })
	maps.DeleteFunc(h.pausedAt, func(_ Scope, at time.Time) bool { return now.Sub(at) >= retryAfter })
}

// paused reports whether the requests in a scope are neither compared nor steered.
func (h *history) paused(s Scope) bool {
	return !h.pausedAt[s].IsZero() || len(h.pausedAt) > maxPausedScopes
}

// add records a failure, or pauses its scope if the other servers have just failed that too.
func (h *history) add(f Failure, others []string) {
	h.errorAt[f.Upstream] = f.at
	if h.paused(f.Scope) {
		return
	}
	previous := slices.IndexFunc(h.failures, func(old Failure) bool { return old.Upstream == f.Upstream && old.Scope == f.Scope })
	if previous >= 0 {
		f.rescues = h.failures[previous].rescues
		h.failures = slices.Delete(h.failures, previous, previous+1)
	}
	h.failures = append(h.failures[max(0, len(h.failures)+1-maxFailures):], f)
	v := h.verdicts[f.Upstream]
	v.trialAt = f.at.Add(max(retryAfter, v.backoff))
	h.verdicts[f.Upstream] = v

	mayWork := func(id string) bool {
		return !slices.ContainsFunc(h.failures, func(old Failure) bool { return old.Upstream == id && old.Scope == f.Scope })
	}
	if len(others) == 0 || slices.ContainsFunc(others, mayWork) {
		return
	}
	// An old error says little, because its server may have been repaired.
	h.forget(func(old Failure) bool { return old.Scope == f.Scope && f.at.Sub(old.at) >= retryAfter })
	if !slices.ContainsFunc(others, mayWork) {
		h.forget(func(old Failure) bool { return old.Scope == f.Scope })
		h.pausedAt[f.Scope] = f.at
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
	if h.paused(s) {
		return false
	}
	steers := func(f Failure) bool { return f.Upstream == c.Upstream && f.steersIn(s, now) }
	switch v := h.verdicts[c.Upstream]; {
	case slices.ContainsFunc(h.failures, steers), v.confirmed && now.Before(v.trialAt), v.rescues > 0 && !c.CanRescue:
		return true
	case v.confirmed:
		v.trialAt = now.Add(retryAfter)
		if c.Write {
			v.backoff = backoff.Next(v.backoff, 2*retryAfter, errorMemory)
		}
		h.verdicts[c.Upstream] = v
	}
	return false
}

// Result is how a request has ended.
type Result struct {
	Upstream     string // of its last attempt
	Path         string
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
	Failure       // of [Result.First]
	Rescued  bool // count a rescue against that upstream
	Move     bool // move the client from there to the server that has succeeded
	ManyLeft bool // enough clients have left that upstream for this reason to mark it
}

// end applies a request's result. mayMove is false if the client has just moved.
func (h *history) end(s Scope, r Result, mayMove bool, now time.Time) (do Actions) {
	if r.Succeeded {
		delete(h.verdicts, r.Upstream)
		h.forget(func(f Failure) bool { return f.Upstream == r.Upstream && (f.Scope == s || !f.awaitsScope()) })
	}
	for i := range h.failures {
		f := &h.failures[i]
		steered := f.Upstream == r.SteeredFrom
		failed := slices.Contains(r.FailedAt, f.Upstream)
		switch {
		case steered && (r.Succeeded || r.Refused): // a 404 may be right, as for each new object of an apply
			f.steersNext = false
			f.steersNextInScope = f.steersNextInScope && f.Scope != s
		case steered && r.FailedAt == nil: // after a 429 or a timeout, the other server may be the worse one
			f.setSteering(false)
		case failed && !r.Succeeded && f.Scope == s:
			f.setSteering(true)
		}
		if r.Succeeded && f.Scope == s && (steered || failed) {
			move := h.confirm(f, r)
			if f.Upstream == r.First {
				// Another object's success may mean nothing. One that fails everywhere would move its client each minute.
				doubtful := !f.refutedBy(r.Path) && now.Sub(h.movedAt) < errorMemory
				do = Actions{Failure: *f, Rescued: !steered, Move: move && mayMove && !doubtful}
			}
		}
	}
	if do.Move && r.Sticky {
		h.movedAt = now
		h.endSteering(r.First)
	}
	return do
}

// confirm records that another server has served what an upstream has failed, and reports whether the client
// should move. Other policies than sticky bind no client, so their move is only reported, and only once.
func (h *history) confirm(f *Failure, r Result) (move bool) {
	v := h.verdicts[f.Upstream]
	steered := f.Upstream == r.SteeredFrom
	if !steered {
		f.rescues++
		v.rescues++
	}
	if steered || max(v.rescues, f.rescues) >= rescuesToConfirm {
		move = !r.OtherVersion && (r.Sticky || !v.confirmed)
		v.confirmed = true
	}
	h.verdicts[f.Upstream] = v
	return move
}

// endSteering keeps an upstream's failures, so that hedges and rescues still avoid it.
func (h *history) endSteering(upstream string) {
	h.verdicts[upstream] = verdict{rescues: h.verdicts[upstream].rescues}
	for i, f := range h.failures {
		if f.Upstream == upstream {
			h.failures[i].setSteering(false)
		}
	}
}
