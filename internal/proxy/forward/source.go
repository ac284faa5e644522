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

// ResumeTimeout is how long an API server may take to accept a stream that another one has
// begun. A server may hang although its probes pass.
const ResumeTimeout = 5 * time.Second

const (
	// resumePace is how many streams a second go on at one API server, so that it is
	// not asked for all at once, and resumeBurst how many do at once: these open the
	// connections that the others share.
	resumePace  = 500
	resumeBurst = 10
)

var (
	// ErrSilent is the cause of an attempt that has exceeded [ResumeTimeout].
	ErrSilent = errors.New("the API server does not accept the stream in time")
	// ErrOtherCluster keeps a stream from an API server where its versions mean nothing.
	ErrOtherCluster = errors.New("the kubeconfig may lead to another cluster now")
)

// Source is the upstream side of a stream: the attempts at one API server after the other. It
// has one attempt at a time. Close is called last, even if Open never was.
type Source struct {
	x             exchange
	releaseCaches func() // undoes [Source.KeepCaches]; nil if there is nothing to undo
}

// NewSource returns the source of a request, which [Source.Close] ends.
func NewSource(r *Request) Source { return Source{x: exchange{Request: r}} }

// Open sends the request with a query, and leaves the response for the caller to accept or
// to reject. watch is nil unless the request may share a watch with identical ones.
func (s *Source) Open(query string, watch *stream.Watch) *Failure {
	s.x.shared.watch = watch
	return s.x.begin(query)
}

// Reopen sends the request again with another query. Upstreams in avoid are chosen last.
func (s *Source) Reopen(query string, avoid ...string) *Failure {
	s.x.out.query = "?" + query
	return s.x.reach(time.Now(), avoid...)
}

// Repeat sends the client's own query, after an API server has refused what was added to it. This
// is the request that the client made, so a server's Retry-After does not hold it back.
func (s *Source) Repeat(query string) *Failure {
	s.x.repeating = true
	defer func() { s.x.repeating = false }()
	return s.Reopen(query)
}

// Response is that of the present attempt.
func (s *Source) Response() *http.Response { return s.x.at.resp }

// Upstream is the ID of the present attempt's upstream.
func (s *Source) Upstream() string { return s.x.at.ID() }

// Cause is why the present attempt was cancelled; nil: it was not.
func (s *Source) Cause() error { return context.Cause(s.x.at.ctx) }

// Canceler returns the func that cancels the present attempt, and no later one.
func (s *Source) Canceler() context.CancelCauseFunc { return s.x.at.cancel }

// Drained reports whether an operator has drained the upstream since the attempt began.
func (s *Source) Drained() bool { return s.x.Cluster.Pool.DrainedSince(s.x.at.Attempt) }

// Accept reports the response to the circuit breaker. The caller has to close its body.
func (s *Source) Accept() { s.x.at.Report(s.x.outcome()) }

// Reject reports the response to the circuit breaker, and closes its body.
func (s *Source) Reject() { s.x.at.discard(s.x.outcome()) }

// Discard closes a response that says nothing about its upstream's health.
func (s *Source) Discard() { s.x.at.discard(balancer.Neutral) }

// WriteHeader passes the response's header on to the client, and reports whether a body follows.
// continued says that other API servers may add to the body.
func (s *Source) WriteHeader(continued bool) bool {
	s.x.origin = s.x.at.Value().Origin
	return s.x.writeHeader(continued)
}

// SameCluster reports whether the request's cluster still leads to the API servers at which
// the stream began.
func (s *Source) SameCluster() bool { return s.x.Cluster.origin() == s.x.origin }

// Broken reports that the upstream of the present attempt, if there is one, has broken off
// the body.
func (s *Source) Broken() {
	if s.x.at.open {
		s.x.trace(verdictLost, nil)
	}
}

// Trim frees the memory of the request that was sent. [Source.Reopen] makes a new one.
func (s *Source) Trim() { s.x.out, s.x.at.resp.Header = outgoing{}, nil }

// Leave ends the present attempt, if there is one.
func (s *Source) Leave() {
	s.stopKeepingCaches()
	s.x.leave()
}

// Pace waits for the stream's turn to go on at another API server.
func (s *Source) Pace(ctx context.Context) error {
	c := s.x.Cluster
	c.resumes.SetBurst(resumeBurst)
	c.resumes.SetLimit(rate.Limit(resumePace * max(1, c.Pool.Eligible())))
	return c.resumes.Wait(ctx)
}

// Close ends the present attempt and the request.
func (s *Source) Close() {
	s.stopKeepingCaches()
	s.x.end()
}

// Transient reports whether a status says nothing about the request: the API server is busy,
// or has lost its etcd.
func Transient(code int) bool {
	return code == http.StatusTooManyRequests || code >= http.StatusInternalServerError
}
