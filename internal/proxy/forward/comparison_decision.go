package forward

import (
	"maps"
	"slices"
	"time"
)

const (
	// comparisonPause is how long a kind of request is not compared after all servers have failed it.
	comparisonPause = 30 * time.Second
	// rescueTimeout is how long another server has to respond to a failed read. A read whose error took longer
	// than this is not sent again.
	rescueTimeout = 2 * time.Second
	// rescuesToMove is how many rescued reads in a row move a client.
	rescuesToMove = 5
	// moveInterval is the least time between two moves of a client.
	moveInterval = time.Minute
	// errorMemory is how long an error is remembered.
	errorMemory = 10 * time.Minute
)

// comparisonEvent is what has happened to a request.
type comparisonEvent uint8

const (
	eventError         comparisonEvent = iota // an attempt got a [serverError]
	eventNotRescued                           // the request has ended without a success after such an error
	eventSteeredInVain                        // a steered request has ended with neither such an error nor a success
	eventSuccess                              // the request has succeeded
)

// comparisonInput describes an event and its request.
type comparisonInput struct {
	event    comparisonEvent
	upstream string // of the latest attempt
	now      time.Time
	steered  bool // the request was sent there in place of the balancer's choice

	// For eventError.
	err        serverError
	others     []string // the servers that could take the upstream's place
	resendable bool     // the request and its error allow another attempt

	// For eventSteeredInVain.
	clientError bool

	// For eventSuccess.
	rescued bool // an earlier attempt of the request got an error
	sticky  bool
	mayMove bool // the client has not moved within moveInterval
}

// kindHistory is what one client has seen of one kind of request. Its map and slice are replaced, not changed.
type kindHistory struct {
	errorTimes  map[string]time.Time // of each upstream's latest error, also if it is no longer in failed
	lastError   serverError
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

// comparisonActions are what follows an event.
type comparisonActions struct {
	resend  bool // send the request to a server that has not failed its kind
	rescued bool // count a rescue against the server that has failed the request
	move    bool // move the client to the server that has succeeded
}

// decideComparison returns what follows an event, and the updated history. It is a pure function: the caller
// still has to find an upstream, and to obey the limits on retries.
func decideComparison(in comparisonInput, h kindHistory) (do comparisonActions, updated kindHistory) {
	if in.event == eventError {
		h.addError(in)
	}
	switch {
	case len(h.failed) == 0: // the kind is paused, or another request has ended the round
	case in.event == eventError:
		do.resend = in.resendable && !in.steered
	case in.event == eventNotRescued:
		h.steer = true
	case in.event == eventSteeredInVain:
		// The other server may be the worse one. But a 404 may also be right, as for each new object of an apply.
		h.steer = h.steer && (h.moved || in.clientError && in.now.Sub(h.lastErrorAt) < comparisonPause)
	case slices.Contains(h.failed, in.upstream):
		h.comparisonRound = comparisonRound{}
	case in.rescued || in.steered:
		if do.rescued = in.rescued; in.rescued {
			h.rescues++
		}
		if in.steered || h.rescues >= rescuesToMove {
			// Other policies than sticky bind no client. Their move is that the kind stays steered.
			do.move = in.mayMove && (in.sticky || !h.moved)
			h.steer, h.moved = true, h.moved || do.move
		}
	}
	return do, h
}

// addError records an error, and pauses the kind if all servers have now failed it.
func (h *kindHistory) addError(in comparisonInput) {
	times := map[string]time.Time{}
	maps.Copy(times, h.errorTimes)
	maps.DeleteFunc(times, func(_ string, at time.Time) bool { return in.now.Sub(at) >= errorMemory })
	times[in.upstream] = in.now
	h.errorTimes, h.lastError, h.lastErrorAt = times, in.err, in.now
	if in.now.Before(h.pausedUntil) {
		return
	}
	h.failed = including(h.failed, in.upstream)
	allFailed := func() bool { return len(h.failed) > 1 && len(excluding(in.others, h.failed...)) == 0 }
	if allFailed() { // an old error says little: its server may have been repaired
		isOld := func(id string) bool { return in.now.Sub(times[id]) >= comparisonPause }
		h.comparisonRound = comparisonRound{failed: slices.DeleteFunc(slices.Clone(h.failed), isOld)}
	}
	if allFailed() {
		h.comparisonRound, h.pausedUntil = comparisonRound{}, in.now.Add(comparisonPause)
	}
}

// including returns a copy of ids that has id once.
func including(ids []string, id string) []string { return append(excluding(ids, id), id) }

// excluding returns a copy of ids without the unwanted ones.
func excluding(ids []string, unwanted ...string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(unwanted, id) })
}
