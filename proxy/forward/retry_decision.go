package forward

import (
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// retryWindow is how long after its start a request may still be retried.
const retryWindow = 10 * time.Second

// maxRepeats is how often a request that a server may have processed is sent again, unless more
// attempts are configured. Without this limit, a request in a cluster that is merely slow would never
// wait long enough for its response.
const maxRepeats = 2

// retryAction is what follows an attempt.
type retryAction uint8

const (
	actionStop        retryAction = iota // the attempt's response or error is final
	actionUsePrimary                     // send the request to the client's primary upstream
	actionRenew                          // retry with a newer credential, if there is one
	actionRetrySame                      // retry without excluding the upstream that failed
	actionRetryOrHold                    // retry at another upstream, and wait for one if none is left
	actionRetryOrStop                    // retry at another upstream, and stop if none is left
)

// retryInput describes the latest attempt and its request.
type retryInput struct {
	outcome       outcome
	upstream      string
	sent, now     time.Time
	responded     bool // there is a response that the client could get
	fallback      bool // the attempt went to the kubeconfig's server, chosen whatever its health
	recovered     bool // the attempt waited without being processed, and a server is READY now
	watchRejected bool // a secondary has responded to a watch with a 4xx

	read       bool // a GET or HEAD that is not an upgrade
	safe       bool // the request may be processed twice
	upgrade    bool
	pinned     bool // the request must not go to a secondary: see secondary.go
	rewindable bool // the whole body can be sent again
	lostWrite  bool // the request follows up a lost write, and lostWriteHold has not passed
	canceled   bool
	maxRetries int
}

// retryHistory is what a request remembers of its earlier attempts.
type retryHistory struct {
	since     time.Time // the start of retryWindow
	holdUntil time.Time // the end of the wait for an upstream; zero if the request was never held
	primary   string    // the client's upstream, if the request has gone to a secondary

	retries        int  // retries and hedges that count against retry.maxAttempts
	repeats        int  // how often the request was sent again although a server may have processed it
	retriedSame    bool // [actionRetrySame] was used
	wasReset       bool // the request has lost a connection
	recovered      bool // an attempt had [retryInput.recovered]
	renewed        bool // [actionRenew] was used, or must not be
	maybeProcessed bool // an earlier attempt may have been processed
}

// decideRetry returns what follows an attempt, the reason, and the updated history. The reason for a
// retry is its metric label. decideRetry is a pure function: the caller still has to find an upstream,
// and to charge the retry budget.
func decideRetry(in retryInput, h retryHistory) (action retryAction, reason string, updated retryHistory) {
	o := in.outcome
	if in.watchRejected {
		h.primary = ""
		return actionUsePrimary, "rejected by a secondary", h
	}
	if o == outcomeUnauthorized && !h.renewed && in.rewindable {
		h.renewed = true
		return actionRenew, o.label, h
	}
	// A server that dies resets all its requests, however old they are and however often they were
	// repeated before. So the first reset restarts the time limits, and leaves room for one repeat.
	if reset := o == outcomeReset || o == outcomeStaleConn; reset && !h.wasReset {
		h.wasReset = true
		h.restart(in.now)
		if h.repeats == maxRepeats {
			h.repeats--
		}
	}
	// A dial from during an outage may use up the time limits, and fail just when a server is back.
	if in.recovered && !h.recovered {
		h.recovered = true
		h.restart(in.now)
	}

	unprocessed := o.retry == retryAll
	retriableAsSafe := o.retry == retrySafe && in.safe
	retriableAsRead := o.retry == retryReads && in.read
	retriable := unprocessed || retriableAsSafe || retriableAsRead
	needsSecondary := o.staysReady && in.responded
	freeAndUnprocessed := o.free && unprocessed
	ignoresAttemptLimit := o.failover || freeAndUnprocessed
	// Failed dials must not use up the time for the fallback, unless one of them took about as long as
	// kubectl waits for an unresponsive server.
	shortDialTimeout := o == outcomeDialTimeout && in.now.Sub(in.sent) < silence.Limit-silence.PingAfter
	dialFailed := o == outcomeConnectFailure || shortDialTimeout
	fallbackLeft := h.holdUntil.IsZero() || in.fallback // a fallback by name follows one by address
	awaitsFallback := dialFailed && fallbackLeft
	ignoresWindow := o.failover || in.lostWrite || awaitsFallback
	switch {
	case !retriable, o.once && in.upgrade: // an aggregated API server may have acted on an upgrade
		return actionStop, "not retriable", h
	case in.canceled, !in.rewindable:
		return actionStop, "cannot be sent again", h
	case needsSecondary && in.pinned:
		return actionStop, "pinned to its upstream", h
	case o.once && h.retries > 0, !ignoresAttemptLimit && !h.hasAttemptsLeft(in.maxRetries, o.free):
		return actionStop, "attempt limit", h
	case !ignoresWindow && in.now.Sub(h.since) >= retryWindow:
		return actionStop, "time limit", h
	case needsSecondary:
		h.setPrimary(in.upstream)
	case o.staysReady && !h.retriedSame: // one bad connection is no reason to leave an upstream
		h.retriedSame = true
		return actionRetrySame, o.label, h
	}
	holdsDespiteResponse := unprocessed && (!o.held || in.lostWrite)
	if !in.responded || holdsDespiteResponse {
		return actionRetryOrHold, o.label, h
	}
	return actionRetryOrStop, o.label, h // an error response now is better than a wait
}

// restart begins a new retry window, with new fallbacks and a new hold.
func (h *retryHistory) restart(now time.Time) {
	h.since = now
	h.holdUntil = time.Time{}
}

// hasAttemptsLeft reports whether the limits on attempts allow another one. A free attempt is allowed
// even if retries are disabled.
func (h *retryHistory) hasAttemptsLeft(maxRetries int, free bool) bool {
	return h.repeats < max(maxRepeats, maxRetries) && (free || h.retries < maxRetries)
}
