package forward

import (
	"reflect"
	"testing"
	"time"
)

var decisionTime = time.Unix(1000, 0)

func ago(d time.Duration) time.Time { return decisionTime.Add(-d) }

// firstAttempt returns the input and the history after a read's first attempt, under the default limits.
func firstAttempt(o outcome) (retryInput, retryHistory) {
	return retryInput{
		outcome: o, upstream: "a", sent: decisionTime, now: decisionTime,
		read: true, safe: true, rewindable: true, maxRetries: 2,
	}, retryHistory{since: ago(time.Second)}
}

// The rows follow the table of retries in docs/failover.md.
func TestDecideRetryByOutcome(t *testing.T) {
	const response, noResponse = true, false
	requests := map[string]struct{ read, safe, pinned, upgrade bool }{
		"consistent read": {read: true, safe: true},
		"other read":      {read: true, safe: true, pinned: true},
		"dry run":         {safe: true},
		"write":           {},
		"exec":            {upgrade: true},
	}
	var (
		always                = func(retryInput) bool { return true }
		never                 = func(retryInput) bool { return false }
		ifSafe                = func(in retryInput) bool { return in.safe }
		unpinnedReads         = func(in retryInput) bool { return in.read && !in.pinned }
		unlessPinnedOrUpgrade = func(in retryInput) bool { return !in.pinned && !in.upgrade }
	)
	for _, row := range []struct {
		happened  string
		outcome   outcome
		responded bool
		retried   func(retryInput) bool
		how       retryAction
	}{
		{"the connection was refused", outcomeConnectFailure, noResponse, always, actionRetryOrHold},
		{"the dial timed out", outcomeDialTimeout, noResponse, always, actionRetryOrHold},
		{"the certificate is invalid", outcomeCertificate, noResponse, always, actionRetryOrHold},
		{"the dial was abandoned", outcomeAbandonedUnsent, noResponse, always, actionRetryOrHold},
		{"this host has no socket left", outcomeLocalError, noResponse, always, actionRetrySame},
		{"nothing was written", outcomeNotSent, noResponse, always, actionRetrySame},
		{"the server is shutting down", outcomeShuttingDown, response, always, actionRetryOrHold},
		{"the server is starting", outcomeStarting, response, always, actionRetryOrHold},
		{"an aggregated API may be shutting down", outcomeAggregatedShutdown, response, unlessPinnedOrUpgrade,
			actionRetryOrHold},

		{"the connection broke", outcomeReset, noResponse, ifSafe, actionRetryOrHold},
		{"an idle connection was closed", outcomeStaleConn, noResponse, ifSafe, actionRetrySame},
		{"another request's response arrived", outcomeMismatched, noResponse, ifSafe, actionRetryOrHold},
		{"the server stopped responding", outcomeAbandoned, noResponse, ifSafe, actionRetryOrHold},

		{"the API server responded 502, 503 or 504", outcomeUnavailable, response, unpinnedReads, actionRetryOrStop},
		{"its watch cache is not ready", outcomeColdCache, response, unpinnedReads, actionRetryOrStop},

		{"the credential was refused", outcomeUnauthorized, response, always, actionRenew},

		{"the request took too long", outcomeTimeout, noResponse, never, actionStop},
		{"the client's timeout expired", outcomeClientTimeout, noResponse, never, actionStop},
		{"429", outcomeThrottled, response, never, actionStop},
		{"500, or a backend's error", outcomeServerError, response, never, actionStop},
		{"any other response", outcomeOK, response, never, actionStop},

		{"a host has no API server", outcomeHostUnprocessed, response, always, actionRetryOrHold},
		{"a host has already waited for one", outcomeHostHeld, response, always, actionRetryOrStop},
		{"a host has lost its API server", outcomeHostBadGateway, response, ifSafe, actionRetryOrStop},
	} {
		for name, r := range requests {
			in, h := firstAttempt(row.outcome)
			in.responded, in.read, in.safe, in.pinned, in.upgrade = row.responded, r.read, r.safe, r.pinned, r.upgrade
			want := actionStop
			if row.retried(in) {
				want = row.how
			}
			if got, reason, _ := decideRetry(in, h); got != want {
				t.Errorf("%s, %s: action %d (%s), want %d", row.happened, name, got, reason, want)
			}
		}
	}
}

// given is a list of changes to [firstAttempt].
type given []func(*retryInput, *retryHistory)

func (g given) apply(o outcome) (retryInput, retryHistory) {
	in, h := firstAttempt(o)
	for _, change := range g {
		change(&in, &h)
	}
	return in, h
}

func withResponse(in *retryInput, _ *retryHistory) { in.responded = true }
func afterLoss(in *retryInput, _ *retryHistory)    { in.lostWrite = true }
func clientGone(in *retryInput, _ *retryHistory)   { in.canceled = true }
func bodyDropped(in *retryInput, _ *retryHistory)  { in.rewindable = false }
func retriesOff(in *retryInput, _ *retryHistory)   { in.maxRetries = 0 }
func fiveRetries(in *retryInput, _ *retryHistory)  { in.maxRetries = 5 }
func atFallback(in *retryInput, _ *retryHistory)   { in.fallback = true }
func took40s(in *retryInput, _ *retryHistory)      { in.sent = ago(40 * time.Second) }
func serverBack(in *retryInput, _ *retryHistory)   { in.recovered = true }
func watchGot4xx(in *retryInput, _ *retryHistory)  { in.watchRejected = true }
func windowOver(_ *retryInput, h *retryHistory)    { h.since = ago(retryWindow) }
func windowNew(_ *retryInput, h *retryHistory)     { h.since = decisionTime }
func wasHeld(_ *retryInput, h *retryHistory)       { h.holdUntil = decisionTime }
func retried(_ *retryInput, h *retryHistory)       { h.retries++ }
func repeated(_ *retryInput, h *retryHistory)      { h.repeats++ }
func wasReset(_ *retryInput, h *retryHistory)      { h.wasReset = true }
func hasRecovered(_ *retryInput, h *retryHistory)  { h.recovered = true }
func hasRenewed(_ *retryInput, h *retryHistory)    { h.renewed = true }
func retriedSame(_ *retryInput, h *retryHistory)   { h.retriedSame = true }
func leftPrimary(_ *retryInput, h *retryHistory)   { h.primary = "a" }

func TestDecideRetryWithinLimits(t *testing.T) {
	const retry = ""
	for _, row := range []struct {
		name    string
		outcome outcome
		given   given
		stop    string // the reason
	}{
		{"the client has left", outcomeConnectFailure, given{clientGone}, "cannot be sent again"},
		{"the body was not kept", outcomeConnectFailure, given{bodyDropped}, "cannot be sent again"},
		{"a 401, and the body was not kept", outcomeUnauthorized, given{bodyDropped}, "not retriable"},
		{"a second 401", outcomeUnauthorized, given{hasRenewed}, "not retriable"},

		{"a second retry", outcomeUnavailable, given{retried}, retry},
		{"a third retry", outcomeUnavailable, given{retried, retried}, "attempt limit"},
		{"a third repeat", outcomeUnavailable, given{repeated, repeated}, "attempt limit"},
		{"a third repeat, if configured", outcomeUnavailable, given{fiveRetries, repeated, repeated}, retry},
		{"a second cold cache", outcomeColdCache, given{retried}, "attempt limit"},
		{"a local error counts", outcomeLocalError, given{retriesOff}, "attempt limit"},
		{"an idle connection is free", outcomeStaleConn, given{retriesOff}, retry},
		{"a failed dial never counts", outcomeConnectFailure, given{repeated, repeated}, retry},
		{"a DOWN server is always left", outcomeAbandoned, given{repeated, repeated, windowOver}, retry},
		{"so is a dial to it", outcomeAbandonedUnsent, given{windowOver}, retry},
		{"a first reset after two repeats", outcomeReset, given{repeated, repeated}, retry},
		{"a second reset after two repeats", outcomeStaleConn, given{wasReset, repeated, repeated}, "attempt limit"},

		{"a late error", outcomeUnavailable, given{windowOver}, "time limit"},
		{"a late first reset", outcomeStaleConn, given{windowOver}, retry},
		{"a late second reset", outcomeStaleConn, given{windowOver, wasReset}, "time limit"},
		{"a late refusal before the fallback", outcomeConnectFailure, given{windowOver}, retry},
		{"a late dial timeout before the fallback", outcomeDialTimeout, given{windowOver}, retry},
		{"a dial as long as kubectl's", outcomeDialTimeout, given{windowOver, took40s}, "time limit"},
		{"a late refusal of a fallback", outcomeConnectFailure, given{windowOver, wasHeld, atFallback}, retry},
		{"a late refusal after the fallback", outcomeConnectFailure, given{windowOver, wasHeld}, "time limit"},
		{"the same for a lost write", outcomeConnectFailure, given{windowOver, wasHeld, afterLoss}, retry},
		{"a server is back", outcomeDialTimeout, given{windowOver, took40s, serverBack}, retry},
		{"it is back again", outcomeDialTimeout, given{windowOver, took40s, serverBack, hasRecovered}, "time limit"},
	} {
		want := row.stop
		if row.stop == retry {
			want = row.outcome.label
		}
		action, reason, _ := decideRetry(row.given.apply(row.outcome))
		if reason != want || (action != actionStop) != (row.stop == retry) {
			t.Errorf("%s: action %d with reason %q, want %q", row.name, action, reason, want)
		}
	}
}

func TestDecideRetryUpdatesTheHistory(t *testing.T) {
	for _, row := range []struct {
		outcome outcome
		before  given
		action  retryAction
		after   given
	}{
		{outcomeOK, given{leftPrimary, watchGot4xx}, actionUsePrimary, nil},
		{outcomeUnauthorized, nil, actionRenew, given{hasRenewed}},
		{outcomeUnavailable, given{withResponse}, actionRetryOrStop, given{leftPrimary}},
		{outcomeHostHeld, given{withResponse, afterLoss}, actionRetryOrHold, nil},
		{outcomeNotSent, nil, actionRetrySame, given{retriedSame}},
		{outcomeNotSent, given{retriedSame}, actionRetryOrHold, given{retriedSame}},
		{outcomeReset, given{wasHeld, repeated}, actionRetryOrHold, given{wasReset, windowNew, repeated}},
		{outcomeDialTimeout, given{wasHeld, serverBack}, actionRetryOrHold, given{hasRecovered, windowNew}},
	} {
		_, want := row.after.apply(row.outcome)
		action, _, got := decideRetry(row.before.apply(row.outcome))
		if action != row.action || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: action %d and %+v, want %d and %+v", row.outcome.label, action, got, row.action, want)
		}
	}
}
