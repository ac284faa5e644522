package resume

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/proxy/answer"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

const (
	// ResumeWindow is how long a stream waits for an API server that can continue it.
	ResumeWindow = 30 * time.Second
	// MaxRejected is how many unsuitable responses a search accepts before it gives up. More than
	// one is allowed because an API server that has just started may not know a resource or a role
	// yet. A response from a server that is busy or has lost its etcd says nothing about the
	// stream, and does not count.
	MaxRejected = 5

	// The pause between two attempts doubles from firstPause to maxPause.
	firstPause = 50 * time.Millisecond
	maxPause   = 2 * time.Second
)

// search is a stream's search for the next API server.
type search struct {
	*loss
	stream   *Stream
	began    time.Time
	from     string   // the upstream that was lost
	avoid    []string // upstreams that are asked again only when there is no other one
	rejected int      // how many responses were unsuitable for the stream
}

// resume continues the stream at another API server, or ends the stream.
func (s *Stream) resume() state {
	q := search{loss: s.loss, stream: s, began: time.Now(), from: s.source.Upstream()}
	s.loss = nil
	if q.blamesServer() {
		q.avoid = append(slices.Clone(s.refused), q.from)
	}
	s.Debug("stream lost its API server", zap.String("upstream", q.from), zap.String("reason", q.reason))
	s.beginOutage(q.loss)
	s.resp.Body.Close()
	if q.reason == resumeLost && !q.otherLines() {
		s.source.Broken()
	}
	s.source.Leave()

	if result := q.findUpstream(); result != resumeDone {
		s.endOutage(result)
		return s.giveUp(q.loss)
	}
	s.awaitConfirmation()
	return s.attach()
}

// findUpstream asks API servers until one accepts the stream, with growing pauses.
func (q *search) findUpstream() (result string) {
	s := q.stream
	if _, ok := s.follower.Query(q.began); !ok {
		if q.mayBeRevocation() {
			q.revoked(s.HTTP.Context()) // so that the client learns why
		}
		return resumeImpossible
	}
	ctx, cancel := context.WithDeadline(s.HTTP.Context(), s.outage.began.Add(ResumeWindow))
	defer cancel()
	if !q.routine() && !q.awaitTurn(ctx) || q.mayBeRevocation() && q.revoked(ctx) {
		return resumeFailed
	}
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		if !q.renew() {
			return resumeFailed
		}
		if !s.source.SameCluster() || q.blamesServer() && !servedByAPIServer(ctx, s.Request) {
			return resumeImpossible
		}
		if result = q.tryUpstream(ctx); result == resumeDone {
			return result
		}
		s.source.Leave()
		switch {
		case result == resumeImpossible:
			return result
		case q.reason == resumePlain:
			// The client has received its 200, but the stream has no position to resume from. If
			// the stream started again any later, it could miss events.
			return resumeImpossible
		case q.rejected == MaxRejected, s.control.Ending() != nil, !sleep(ctx, pause), !q.awaitTurn(ctx):
			return resumeFailed
		}
	}
}

// awaitTurn waits until notBefore, and then for the stream's turn among all that are resumed. It
// reports false if ctx ends first.
func (q *search) awaitTurn(ctx context.Context) bool {
	return sleep(ctx, time.Until(q.notBefore)) && q.stream.source.Pace(ctx) == nil
}

// revoked asks a kuberelay host whether it has ended the stream because of a revocation or the end
// of a grant, and stops the stream if so. Other hosts may not have heard of that decision yet.
func (q *search) revoked(ctx context.Context) bool {
	s := q.stream
	why := s.source.Revoked(ctx)
	if why != nil {
		s.control.Stop(why)
	}
	return why != nil
}

// renew applies the changes since the stream was admitted, and reports whether the stream may
// continue.
func (q *search) renew() bool {
	s := q.stream
	if s.listener.draining() {
		s.control.Stop(flight.ErrStopping)
	}
	if why := s.Permit.Renew(); why != nil {
		s.control.Stop(why)
	}
	return s.control.Ending() == nil
}

// tryUpstream makes one attempt. After the result resumeFailed, another API server may still
// succeed.
func (q *search) tryUpstream(ctx context.Context) (result string) {
	s := q.stream
	query, ok := s.follower.Query(time.Now())
	if !ok {
		return resumeImpossible
	}
	q.refusal = nil
	var f *forward.Failure
	if q.reason == resumePlain {
		f = s.source.Repeat(query)
	} else {
		f = s.source.Reopen(query, q.avoid...)
	}
	if f != nil {
		if errors.Is(f.Cause, forward.ErrOtherCluster) {
			return resumeImpossible
		}
		if errors.Is(s.source.Cause(), forward.ErrSilent) {
			q.avoid = append(q.avoid, s.source.Upstream())
		}
		if f.Answer.Cause == answer.CauseCredential {
			q.refusal = &f.Answer
		}
		s.Debug("stream finds no API server", zap.Error(f.Cause))
		return resumeFailed
	}
	resp, at := s.source.Response(), s.source.Upstream()
	var err error
	if resp.StatusCode == http.StatusOK && (q.blamesServer() || at != q.from || time.Since(q.began) > forward.VersionAge) {
		err = s.checkRestored(q.began)
	}
	if resp.StatusCode == http.StatusOK && err == nil && q.reason != resumePlain {
		err = s.checkLife()
	}
	switch {
	case errors.Is(err, errOtherLife), q.otherLines() && resp.StatusCode == http.StatusBadRequest: // there is no previous life
		s.source.Discard()
		return resumeImpossible
	case errors.Is(err, errRestored):
		s.source.Discard()
		q.loss = &loss{err: stream.ErrRefused, reason: resumeExpired} // the client gets a 410
		return resumeImpossible
	case err != nil:
		s.Debug("API server does not tell whether the stream can continue", zap.String("upstream", at), zap.Error(err))
		s.source.Discard()
	case s.canContinueWith(resp):
		s.source.Accept()
		s.resp = resp
		return resumeDone
	default:
		q.reject(ctx, resp)
	}
	q.avoid = append(q.avoid, at)
	return resumeFailed
}

// reject discards a response that does not continue the stream.
func (q *search) reject(ctx context.Context, resp *http.Response) {
	s := q.stream
	code, at := resp.StatusCode, s.source.Upstream()
	s.Debug("API server does not go on with the stream", zap.String("upstream", at), zap.Int("code", code))
	// The balancer keeps all streams away from a paused server. A Retry-After that concerns only
	// one resource, such as that of a watch cache that is starting, pauses no server, so this
	// stream has to wait by itself.
	if !s.Cluster.Pool.Paused(at) {
		q.notBefore = time.Now().Add(forward.RetryAfter(resp))
	}
	if s.Target.Subresource == "log" && code == http.StatusInternalServerError {
		s.source.Discard() // the API server cannot reach the kubelet
	} else {
		s.source.Reject()
	}
	if !forward.Transient(code) {
		q.rejected++
	}
	if code == http.StatusUnauthorized || code == http.StatusForbidden {
		q.refusal = new(answer.WatchRefused(code))
		q.revoked(ctx)
	}
}

// sleep waits, and reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
