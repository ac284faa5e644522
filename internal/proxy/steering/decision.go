package steering

import (
	"maps"
	"slices"
	"time"
)

const (
	// comparisonPause is how long a kind of request is not compared after all servers have failed it.
	comparisonPause = 30 * time.Second
	// rescuesToMove is how many rescued reads in a row move a client.
	rescuesToMove = 5
	// moveInterval is the least time between two moves of a client.
	moveInterval = time.Minute
	// errorMemory is how long an error is remembered.
	errorMemory = 10 * time.Minute
)

// Event is what has happened to a request.
type Event uint8

const (
	EventError         Event = iota // an attempt got a [ServerError]
	EventNotRescued                 // the request has ended without a success after such an error
	EventSteeredInVain              // a steered request has ended with neither such an error nor a success
	EventSuccess                    // the request has succeeded
)

// Input describes an event and its request.
type Input struct {
	Event    Event
	Upstream string // of the latest attempt
	Now      time.Time
	Steered  bool // the request was sent there in place of the balancer's choice

	// For EventError.
	Err        ServerError
	Others     []string // the servers that could take the upstream's place
	Resendable bool     // the request and its error allow another attempt

	// For EventSteeredInVain.
	ClientError bool

	// For EventSuccess.
	Rescued bool // an earlier attempt of the request got an error
	Sticky  bool
	mayMove bool // the client has not moved within moveInterval
}

// kindHistory is what one client has seen of one kind of request. Its map and slice are replaced, not changed.
type kindHistory struct {
	errorTimes  map[string]time.Time // of each upstream's latest error, also if it is no longer in failed
	lastError   ServerError
	lastErrorAt time.Time
	pausedUntil time.Time
	comparisonRound
}

// comparisonRound lasts from an error until that server succeeds, or all servers have failed.
type comparisonRound struct {
	failed  []string // upstreams
	rescues int
	steer   bool // requests avoid the failed upstreams
	moved   bool
}

// Actions are what follows an event.
type Actions struct {
	Resend  bool // send the request to a server that has not failed its kind
	Rescued bool // count a rescue against the server that has failed the request
	Move    bool // move the client to the server that has succeeded

	Failed []string
	Err    ServerError
}

// decideComparison returns what follows an event, and the updated history. It is a pure function: the caller
// still has to find an upstream, and to obey the limits on retries.
func decideComparison(in Input, h kindHistory) (do Actions, updated kindHistory) {
	if in.Event == EventError {
		h.addError(in)
	}
	switch {
	case len(h.failed) == 0: // the kind is paused, or another request has ended the round
	case in.Event == EventError:
		do.Resend = in.Resendable && !in.Steered
	case in.Event == EventNotRescued:
		h.steer = true
	case in.Event == EventSteeredInVain:
		// The other server may be the worse one. But a 404 may also be right, as for each new object of an apply.
		h.steer = h.steer && (h.moved || in.ClientError && in.Now.Sub(h.lastErrorAt) < comparisonPause)
	case slices.Contains(h.failed, in.Upstream):
		h.comparisonRound = comparisonRound{}
	case in.Rescued || in.Steered:
		if do.Rescued = in.Rescued; in.Rescued {
			h.rescues++
		}
		if in.Steered || h.rescues >= rescuesToMove {
			// Other policies than sticky bind no client. Their move is that the kind stays steered.
			do.Move = in.mayMove && (in.Sticky || !h.moved)
			h.steer, h.moved = true, h.moved || do.Move
		}
	}
	return do, h
}

// addError records an error, and pauses the kind if all servers have now failed it.
func (h *kindHistory) addError(in Input) {
	times := map[string]time.Time{}
	maps.Copy(times, h.errorTimes)
	maps.DeleteFunc(times, func(_ string, at time.Time) bool { return in.Now.Sub(at) >= errorMemory })
	times[in.Upstream] = in.Now
	h.errorTimes, h.lastError, h.lastErrorAt = times, in.Err, in.Now
	if in.Now.Before(h.pausedUntil) {
		return
	}
	h.failed = including(h.failed, in.Upstream)
	allFailed := func() bool { return len(h.failed) > 1 && len(excluding(in.Others, h.failed...)) == 0 }
	if allFailed() { // an old error says little: its server may have been repaired
		isOld := func(id string) bool { return in.Now.Sub(times[id]) >= comparisonPause }
		h.comparisonRound = comparisonRound{failed: slices.DeleteFunc(slices.Clone(h.failed), isOld)}
	}
	if allFailed() {
		h.comparisonRound, h.pausedUntil = comparisonRound{}, in.Now.Add(comparisonPause)
	}
}

// including returns a copy of ids that has id once.
func including(ids []string, id string) []string { return append(excluding(ids, id), id) }

// excluding returns a copy of ids without the unwanted ones.
func excluding(ids []string, unwanted ...string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(unwanted, id) })
}

// ServerError is an error response that another API server might not give.
type ServerError struct {
	Code    int
	Message string
}
