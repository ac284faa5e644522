package forward

import (
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// Write is a client's write after its attempts, and before the client gets the result. Through it, package
// writeretry can try again. It is valid during the call of [Listener.AfterWrite].
type Write struct {
	*Request
	// Failure is what the client will get. If it is nil, the client gets the upstream's response.
	Failure *Failure
	x       *exchange
}

// lostWrite says where a write has lost its response. The requests that follow it up go to the same cluster,
// over new and verified connections, and to another upstream if possible.
type lostWrite struct {
	origin   string    // see [upstream.Options.Origin]
	upstream string    // empty if that is a host which is alive
	until    time.Time // the end of their wait for an upstream, but not of an attempt
}

// lostWriteHold is how long a lost write waits for an upstream, which is enough for a single API server to restart.
const lostWriteHold = 30 * time.Second

func (r *Request) followsLostWrite() bool { return r.lostWrite != nil }

// afterWrite lets the listener replace the result of a write.
func (x *exchange) afterWrite(f *Failure) *Failure {
	if x.Listener.AfterWrite == nil || x.Result.Attempts == 0 || x.LongRunning || x.safe() || x.followsLostWrite() {
		return f
	}
	w := Write{x.Request, f, x}
	x.Listener.AfterWrite(&w)
	if w.Failure != nil {
		w.dropResponse()
	}
	return w.Failure
}

// Payload returns the request's body. ok is false if that is not in memory.
func (w *Write) Payload() (body []byte, ok bool) {
	return w.x.out.request.Payload, w.x.out.request.Body == nil
}

// ResponseCode returns the upstream's status code. It is valid only while Failure is nil.
func (w *Write) ResponseCode() int { return w.x.attempt.resp.StatusCode }

// ResponseHeader returns the upstream's headers. It is valid only while Failure is nil.
func (w *Write) ResponseHeader() http.Header { return w.x.attempt.resp.Header }

// AwaitResponse reads the response into memory, up to 16 MiB. If the response is truncated, it sets Failure.
func (w *Write) AwaitResponse() {
	if w.Failure != nil {
		return
	}
	a := &w.x.attempt
	body, err := io.ReadAll(io.LimitReader(a.resp.Body, callLimit))
	if err == nil {
		a.resp.Body = &peekedBody{ReadCloser: a.resp.Body, unread: body, seen: body}
		return
	}
	a.outcome = w.deadlineOf(a.sent).ignoreClientTimeout(classifyError(a.ctx, err))
	w.Cluster.observe(a.Value(), a.outcome, err)
	if a.outcome.lostResponse() {
		w.Cluster.Health.Failed(a.ID())
	}
	w.dropResponse()
	w.Failure = &Failure{Answer: localreply.BadGateway(err.Error()), Cause: err}
}

// dropResponse ends the current attempt, whose response the client does not get.
func (w *Write) dropResponse() {
	if w.x.attempt.open {
		w.x.discardAttempt()
		w.x.endAttempt()
	}
}

// Lost returns the 502 or 504 of a write whose response was lost, here or behind a kuberelay host. It returns
// nil after any other result, and for a write that was cancelled or revoked.
func (w *Write) Lost() *Failure {
	a := &w.x.attempt
	switch {
	case w.HTTP.Context().Err() != nil, w.Failure != nil && EndedHere(w.Failure.Cause):
		return nil
	case w.Failure == nil:
		return lostAtHost(a.resp)
	case a.outcome.lostResponse():
		return w.Failure
	}
	return nil
}

// transportError matches the text of an [httpclient.Error] for a request that was sent. It is only for hosts of
// v0.15.0, which send no [hosts.UnansweredHeader].
var transportError = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`:\d+, (write|response header)[: ]`)
})

// lostAtHost returns the failure that a response stands for, if a kuberelay host has lost the real one.
func lostAtHost(resp *http.Response) *Failure {
	if resp.StatusCode != http.StatusBadGateway && resp.StatusCode != http.StatusGatewayTimeout {
		return nil
	}
	var s metav1.Status
	if json.Unmarshal(peekBody(resp), &s) != nil || s.Details == nil || len(s.Details.Causes) != 1 {
		return nil
	}
	cause := s.Details.Causes[0].Type
	lostOrTimedOut := cause == localreply.CauseLost || cause == localreply.CauseTimeout
	if !lostOrTimedOut || !unanswered(resp.Header, s.Message) {
		return nil
	}
	a := localreply.Status{Code: resp.StatusCode, Reason: s.Reason, Cause: cause, Message: s.Message, Unanswered: true}
	return &Failure{Answer: a}
}

// unanswered reports whether a host has lost the response to a request, and has not ended the request itself.
func unanswered(h http.Header, message string) bool {
	if value := firstValue(h, hosts.UnansweredHeader); value != "" {
		return value == "true"
	}
	return transportError().MatchString(message)
}

// BeginRetry counts the retry of a lost write, which needs no retry budget. It returns false if the retry is
// not allowed. Otherwise the caller may call [Write.Repeat] once and [Write.ReadBack], and has to set Failure
// unless the repeat succeeds.
func (w *Write) BeginRetry() bool {
	x := w.x
	if !x.retry.hasAttemptsLeft(x.maxRetries(), false) || x.Permit.Check() != nil {
		return false
	}
	x.lostWrite = &lostWrite{origin: x.attempt.Value().Origin, until: time.Now().Add(lostWriteHold)}
	if w.Failure != nil { // a host that has reported the loss is itself alive
		x.lostWrite.upstream = x.attempt.ID()
	}
	w.dropResponse()
	x.Cluster.Recorder.Retried("lost_write")
	return true
}

// Repeat sends the write again, and awaits the whole response. A body that is not nil is JSON, and replaces
// the client's.
func (w *Write) Repeat(body []byte) {
	x := w.x
	if body != nil {
		x.Body.release()
		x.Body.Payload = body
		x.out.headerValid = false
		x.HTTP.Header.Set("Content-Type", "application/json")
	}
	w.Failure = x.roundTrip(time.Now())
	if w.Failure != nil {
		x.endAttempt()
	}
	w.AwaitResponse()
}

// ReadBack serves a read or a dry run that decides the write's result.
func (w *Write) ReadBack(read *Request) {
	read.lostWrite = w.lostWrite
	read.sendDryRunOnce = true // because it calls webhooks
	Serve(read)
}
