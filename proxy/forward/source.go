package forward

import (
	"context"
	"errors"
	"net/http"
	"time"

	"golang.org/x/time/rate"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// ResumeTimeout is how long an API server may take to accept a resumed stream. The limit is needed
// because a server may hang although its probes pass.
const ResumeTimeout = 5 * time.Second

const (
	// resumeRate is how many streams a second are resumed for each API server, so that a server
	// does not get all of them at once. resumeBurst is how many are resumed immediately. These
	// first streams open the connections that the later ones share.
	resumeRate  = 500
	resumeBurst = 10
)

var (
	// ErrSilent is the cause of an attempt that has exceeded [ResumeTimeout].
	ErrSilent = errors.New("the server does not accept the stream in time")
	// ErrOtherCluster keeps a stream from being resumed at an API server where its resource
	// versions may mean nothing.
	ErrOtherCluster = errors.New("the kubeconfig may lead to another cluster now")
)

// Source is the upstream side of a stream: a sequence of attempts, one at a time, at different API
// servers. Close must be called last, even if Open was never called.
type Source struct {
	x             exchange
	releaseCaches func() // undoes [Source.KeepCaches]; nil if there is nothing to undo
}

// NewSource returns the source of a request, which [Source.Close] ends.
func NewSource(r *Request) Source {
	return Source{x: exchange{Request: r, retry: retryState{Request: r}}}
}

// Open sends the request with a query, and leaves the response for the caller to accept or
// to reject. watch is nil unless the request may share a watch with identical ones.
func (s *Source) Open(query string, watch *stream.Watch) *Failure {
	s.x.shared.watch = watch
	return s.decompressed(s.x.begin(query))
}

// Reopen sends the request again with another query. Upstreams in avoid are chosen last.
func (s *Source) Reopen(query string, avoid ...string) *Failure {
	s.x.out.query = "?" + query
	return s.decompressed(s.x.roundTrip(time.Now(), avoid...))
}

// decompressed decompresses the response to a resumable stream if f is nil, and returns f.
func (s *Source) decompressed(f *Failure) *Failure {
	if f == nil && s.x.Resumable {
		decompressStream(s.x.attempt.resp)
	}
	return f
}

// Repeat sends the client's original query, after an API server has refused the parameters that
// kuberelay added. This is the request that the client made, so a server's Retry-After does not
// delay it.
func (s *Source) Repeat(query string) *Failure {
	s.x.retry.repeating = true
	defer func() { s.x.retry.repeating = false }()
	return s.Reopen(query)
}

// Response returns the response of the current attempt.
func (s *Source) Response() *http.Response { return s.x.attempt.resp }

// Upstream returns the ID of the current attempt's upstream.
func (s *Source) Upstream() string { return s.x.attempt.ID() }

// Cause returns why the current attempt was cancelled, or nil if it was not.
func (s *Source) Cause() error { return context.Cause(s.x.attempt.ctx) }

// Canceler returns a func that cancels the current attempt. It has no effect on later attempts.
func (s *Source) Canceler() context.CancelCauseFunc { return s.x.attempt.cancel }

// Drained reports whether an operator has drained the upstream since the attempt began.
func (s *Source) Drained() bool {
	c := s.x.Cluster
	a := s.x.attempt.Attempt
	return c.Pool.DrainedSince(a) && !c.Upstreams.KeepsStreams(a.ID())
}

// Accept reports the response to the circuit breaker. The caller has to close its body.
func (s *Source) Accept() { s.x.attempt.Report(s.x.attempt.breakerOutcome(s.x.Account)) }

// Reject reports the response to the circuit breaker, and closes its body.
func (s *Source) Reject() { s.x.discardAttempt() }

// Discard closes a response that says nothing about its upstream's health.
func (s *Source) Discard() { s.x.attempt.discard(balancer.Neutral) }

// WriteHeader passes the response's header on to the client, and reports whether a body follows.
// continued is true if other API servers may add to the body.
func (s *Source) WriteHeader(continued bool) bool {
	s.x.origin = s.x.attempt.Value().Origin
	return s.x.reply().writeHeader(continued)
}

// SameCluster reports whether the request's cluster still leads to the API servers at which
// the stream began.
func (s *Source) SameCluster() bool { return s.x.Cluster.Upstreams.Endpoint().Origin == s.x.origin }

// Broken records that the upstream of the current attempt, if there is one, has aborted the
// body.
func (s *Source) Broken() {
	if s.x.attempt.open {
		s.x.trace(&s.x.attempt, outcomeReset, nil)
		s.x.Cluster.Health.Failed(s.x.attempt.ID())
	}
}

// Trim frees the memory of the request that was sent. [Source.Reopen] makes a new one.
func (s *Source) Trim() {
	s.x.out = outgoing{}
	s.x.attempt.resp.Header = nil
}

// Leave ends the current attempt, if there is one.
func (s *Source) Leave() {
	s.stopKeepingCaches()
	s.x.endAttempt()
}

// Pace waits for the stream's turn to be resumed.
func (s *Source) Pace(ctx context.Context) error {
	c := s.x.Cluster
	c.resumes.SetBurst(resumeBurst)
	c.resumes.SetLimit(rate.Limit(resumeRate * max(1, c.Pool.Eligible())))
	return c.resumes.Wait(ctx)
}

// Close ends the current attempt and the request.
func (s *Source) Close() {
	s.stopKeepingCaches()
	s.x.end()
}

// Transient reports whether a status is about the API server rather than the request: the server is
// busy, or has lost its etcd.
func Transient(code int) bool {
	return code == http.StatusTooManyRequests || code >= http.StatusInternalServerError
}
