package streaming

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/share"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

const (
	// ResumeWindow is how long a stream waits for an API server that can go on with it.
	ResumeWindow = 30 * time.Second
	// MaxRejected is how many responses may not fit the stream: an API server that has just
	// started may not know a resource, or a right, yet. A server that is busy, or has lost
	// its etcd, says nothing about the stream, and does not count.
	MaxRejected = 5
	// maxFormer is how many upstreams of a stream's past are recorded.
	maxFormer = 16
)

// How a stream's search for another API server has ended: a label of
// kuberelay_stream_resumes_total.
const (
	resumeDone       = "resumed"
	resumeImpossible = "impossible" // an event or a line might be lost or doubled
	resumeFailed     = "failed"     // no API server could be reached, or none had an answer that fits
)

// search is a stream's search for the next API server.
type search struct {
	*loss
	began    time.Time
	from     string   // the upstream that was lost
	stays    bool     // nothing is wrong with that upstream
	routine  bool     // clients and operators need not hear of the search
	avoid    []string // upstreams that are asked again only when there is no other one
	rejected int
	ask      bool // a revocation or the end of a grant may have ended the latest attempt
}

// resume goes on with the stream at another API server, or ends the stream.
func (s *Stream) resume() state {
	q := search{loss: s.loss, began: time.Now(), from: s.source.Upstream()}
	s.loss = nil
	q.stays = q.reason == resumeShared || q.reason == resumePlain
	q.routine = q.reason == resumePlain || errors.Is(q.err, share.ErrRenewal) // one request for all who share the watch
	q.ask = q.reason == resumeLost || q.reason == resumeEnded || q.reason == resumeShared
	if !q.stays {
		q.avoid = append(slices.Clone(s.refused), q.from)
	}
	reason := q.reason
	s.Debug("stream lost its API server", zap.String("upstream", q.from), zap.String("reason", reason))
	s.resp.Body.Close()
	if reason == resumeLost {
		s.source.Broken()
	}
	s.source.Leave()

	result := s.findUpstream(&q)
	if report := s.Cluster.Hooks.Resumed; report != nil && reason != resumePlain && (!q.routine || result != resumeDone) {
		report(result, reason, time.Since(q.began))
	}
	if result != resumeDone {
		return s.giveUp(q.loss)
	}
	if !q.stays || s.source.Upstream() != q.from {
		s.Result.Former = append(s.Result.Former[max(0, len(s.Result.Former)+1-maxFormer):], q.from)
	}
	return s.attach()
}

// findUpstream asks API servers until one continues the stream, with growing pauses.
func (s *Stream) findUpstream(q *search) (result string) {
	ctx, cancel := context.WithDeadline(s.HTTP.Context(), q.began.Add(ResumeWindow))
	defer cancel()
	pause := 50 * time.Millisecond
	for paced := !q.routine; q.rejected < MaxRejected; paced, pause = true, min(2*pause, 2*time.Second) {
		query, ok := s.follower.Query(time.Now())
		if !ok {
			return resumeImpossible
		}
		if !sleep(ctx, time.Until(q.notBefore)) || paced && s.source.Pace(ctx) != nil || revoked(ctx, s, q) || !s.renew() {
			break
		}
		if !s.source.SameCluster() || !q.stays && !servesItself(ctx, s.Request) {
			return resumeImpossible
		}
		if result = s.tryUpstream(q, query); result == resumeDone {
			return result
		}
		s.source.Leave()
		if result == resumeImpossible {
			return result
		}
		if !sleep(ctx, pause) {
			break
		}
	}
	return resumeFailed
}

// revoked stops a stream that a kuberelay host has ended because of a revocation or the end of a
// grant, of which other hosts may not have heard yet.
func revoked(ctx context.Context, s *Stream, q *search) bool {
	if !q.ask {
		return false
	}
	q.ask = false
	why := s.source.Revoked(ctx)
	if why != nil {
		s.control.Stop(why)
	}
	return why != nil
}

// renew applies what has changed since the stream was admitted, and reports whether the stream
// may go on.
func (s *Stream) renew() bool {
	if s.listener.draining() {
		s.control.Stop(flight.ErrStopping)
	}
	if why := s.Permit.Renew(); why != nil {
		s.control.Stop(why)
	}
	return s.control.Ending() == nil
}

// tryUpstream sends the query once. After resumeFailed, another API server may do better.
func (s *Stream) tryUpstream(q *search, query string) (result string) {
	if f := s.source.Reopen(query, q.avoid...); f != nil {
		if errors.Is(f.Cause, forward.ErrOtherCluster) {
			return resumeImpossible
		}
		if errors.Is(s.source.Cause(), forward.ErrSilent) {
			q.avoid = append(q.avoid, s.source.Upstream())
		}
		s.Debug("stream finds no API server", zap.Error(f.Cause))
		return resumeFailed
	}
	resp, at := s.source.Response(), s.source.Upstream()
	var err error
	if resp.StatusCode == http.StatusOK && (!q.stays || at != q.from || time.Since(q.began) > forward.VersionAge) {
		err = s.checkRestored(q.began)
	}
	switch {
	case errors.Is(err, errRestored):
		s.source.Discard()
		q.loss = &loss{err: stream.ErrRefused, reason: resumeExpired} // the client gets a 410
		return resumeImpossible
	case err != nil:
		s.Debug("API server does not report its resource version", zap.String("upstream", at), zap.Error(err))
		s.source.Discard()
	case s.continues(resp):
		s.source.Accept()
		s.resp = resp
		return resumeDone
	default:
		s.Debug("API server does not go on with the stream", zap.String("upstream", at), zap.Int("code", resp.StatusCode))
		s.source.Reject()
		q.ask = resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden
		if !forward.Transient(resp.StatusCode) {
			q.rejected++
		}
	}
	q.avoid = append(q.avoid, at)
	return resumeFailed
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
