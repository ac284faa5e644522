package resume

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/run/backoff"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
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

	// firstPause and maxPause bound the exponential backoff between attempts.
	firstPause = 50 * time.Millisecond
	maxPause   = 2 * time.Second
)

// search is a stream's search for the next API server.
type search struct {
	*loss
	client   *client
	source   *forward.Source
	follower follower

	began    time.Time
	from     string   // the upstream that was lost
	avoid    []string // upstreams that are asked again only when there is no other one
	rejected int      // how many responses were unsuitable for the stream
	gone     bool     // one of those was a 404, or another 4xx from the upstream that was lost
	asked    bool     // some API server was asked for the stream
}

// resume continues the stream at another API server, or ends the stream.
func (s *Stream) resume() state {
	q := search{
		loss: s.loss, client: &s.client, source: &s.source, follower: s.reader.follower,
		began: time.Now(), from: s.source.Upstream(),
	}
	s.loss = nil
	if q.blamesServer() {
		q.avoid = append(slices.Clone(s.outages.refused), q.from)
	}
	s.client.Debug("stream lost its API server", zap.String("upstream", q.from), zap.String("reason", q.reason))
	s.outages.begin(q.loss)
	s.reader.resp.Body.Close()
	if q.reason == resumeLost && !q.replayFailed() {
		s.source.Broken()
	}
	s.source.Leave()

	if result := q.findUpstream(s.outages.current.began.Add(ResumeWindow)); result != resumeDone {
		s.outages.end(result)
		return s.giveUp(q.loss)
	}
	s.reader.resp = s.source.Response()
	s.outages.awaitConfirmation(s.reader.log().replaying())
	return s.attach()
}

// findUpstream asks API servers until one accepts the stream, with exponential backoff.
func (q *search) findUpstream(deadline time.Time) (result string) {
	if _, ok := q.follower.Query(q.began); !ok {
		if q.mayBeRevocation() {
			q.revoked(q.client.HTTP.Context()) // so that the client learns why
		}
		return resumeImpossible
	}
	ctx, cancel := context.WithDeadline(q.client.HTTP.Context(), deadline)
	defer cancel()
	if !q.routine() && !q.awaitTurn(ctx) {
		return resumeFailed
	}
	if q.mayBeRevocation() && q.revoked(ctx) {
		return resumeFailed
	}
	for pause := firstPause; ; pause = backoff.Next(pause, firstPause, maxPause) {
		if !q.client.renew() {
			return resumeFailed
		}
		if !q.source.SameCluster() {
			return resumeImpossible
		}
		if q.mayHaveRestarted() && !servedByAPIServer(ctx, q.client.Request) {
			return resumeImpossible
		}
		if result = q.tryUpstream(ctx); result == resumeDone {
			return result
		}
		q.source.Leave()
		switch {
		case result == resumeImpossible:
			return result
		case q.reason == resumePlain:
			// The client has received its 200, but the stream has no position to resume from. If
			// the stream started again any later, it could miss events.
			return resumeImpossible
		case q.rejected == MaxRejected && q.gone && q.endedCleanly():
			// No server has failed. The resource is gone, or the client may no longer watch it.
			return resumeImpossible
		case q.rejected == MaxRejected, q.client.control.Ending() != nil, !sleep(ctx, pause), !q.awaitTurn(ctx):
			return resumeFailed
		}
	}
}

// awaitTurn waits until notBefore, and then for the rate limit on resumptions. It reports false if ctx ends
// first.
func (q *search) awaitTurn(ctx context.Context) bool {
	return sleep(ctx, time.Until(q.notBefore)) && q.source.Pace(ctx) == nil
}

// revoked asks a kuberelay host whether it has ended the stream because of a revocation or the end
// of a grant, and stops the stream if so. Other hosts may not have heard of that decision yet.
func (q *search) revoked(ctx context.Context) bool {
	why := q.source.Revoked(ctx)
	if why != nil {
		q.client.control.Stop(why)
	}
	return why != nil
}

// tryUpstream makes one attempt. After the result resumeFailed, another API server may still
// succeed.
func (q *search) tryUpstream(ctx context.Context) (result string) {
	query, ok := q.follower.Query(time.Now())
	if !ok {
		return resumeImpossible
	}
	q.refusal = nil
	var f *forward.Failure
	if q.reason == resumePlain {
		f = q.source.Repeat(query)
	} else {
		f = q.reopen(query)
	}
	if f != nil {
		if errors.Is(f.Cause, forward.ErrOtherCluster) {
			return resumeImpossible
		}
		if errors.Is(q.source.Cause(), forward.ErrSilent) {
			q.avoid = append(q.avoid, q.source.Upstream())
		}
		if f.Answer.Cause == localreply.CauseCredential {
			q.refusal = &f.Answer
		}
		q.client.Debug("stream finds no API server", zap.Error(f.Cause))
		return resumeFailed
	}
	resp := q.source.Response()
	at := q.source.Upstream()
	var err error
	mayBeRestored := q.mayHaveRestarted() || at != q.from || time.Since(q.began) > forward.VersionAge
	if resp.StatusCode == http.StatusOK && mayBeRestored {
		// The check needs etcd. A moved watch would have outlasted an outage of etcd on its old connection.
		if err = q.checkRestored(); q.moved() && !errors.Is(err, errRestored) {
			err = nil
		}
	}
	if log, ok := q.follower.(*followedLog); ok && resp.StatusCode == http.StatusOK && q.reason != resumePlain {
		err = log.checkInstance()
	}
	switch {
	case errors.Is(err, errOtherInstance), q.replayFailed() && resp.StatusCode == http.StatusBadRequest:
		// A 400 means that the container has no previous instance.
		q.source.Discard()
		return resumeImpossible
	case errors.Is(err, errRestored):
		q.source.Discard()
		q.loss = &loss{err: stream.ErrRefused, reason: resumeExpired} // the client gets a 410
		return resumeImpossible
	case err != nil:
		q.client.Debug("API server does not tell whether the stream can continue",
			zap.String("upstream", at), zap.Error(err))
		q.source.Discard()
	case canContinue(q.follower, resp):
		q.source.Accept()
		return resumeDone
	default:
		q.reject(ctx, resp)
	}
	q.avoid = append(q.avoid, at)
	return resumeFailed
}

// reopen asks an API server for the stream. Avoiding the only ready server would choose a drained or unhealthy one,
// so the first request may return to it. Later ones do not, because it may fail this stream every time.
func (q *search) reopen(query string) *forward.Failure {
	avoid := q.avoid
	if !q.asked && q.allowsReturn() && q.isOnlyReady(q.from) {
		avoid = nil
	}
	before := q.client.Result.Attempts
	f := q.source.Reopen(query, avoid...)
	if q.client.Result.Attempts > before { // nothing is sent without a credential
		q.asked = true
	}
	return f
}

// isOnlyReady reports whether an upstream is the only one that is READY, and neither drained nor paused.
func (q *search) isOnlyReady(id string) bool {
	ready := q.client.Cluster.Pool.Alternatives("", balancer.Request{AnyVersion: true, Claim: q.client.Account.Claim})
	return len(ready) == 1 && ready[0] == id
}

// reject discards a response that does not continue the stream.
func (q *search) reject(ctx context.Context, resp *http.Response) {
	code := resp.StatusCode
	at := q.source.Upstream()
	q.client.Debug("API server refused to resume the stream", zap.String("upstream", at), zap.Int("code", code))
	// The balancer keeps the stream away from a paused server. A Retry-After that concerns only
	// one resource, such as that of a watch cache that is starting, pauses no server, so this
	// stream has to wait by itself.
	if !q.client.Cluster.Pool.PausedFor(at, q.client.Account.Claim) {
		q.notBefore = time.Now().Add(forward.RetryAfter(resp))
	}
	if q.client.Target.Subresource == "log" && code == http.StatusInternalServerError {
		q.source.Discard() // the API server cannot reach the kubelet
	} else {
		q.source.Reject()
	}
	if !forward.Transient(code) {
		q.rejected++
		q.gone = q.gone || code == http.StatusNotFound || code/100 == 4 && at == q.from
	}
	if code == http.StatusUnauthorized || code == http.StatusForbidden {
		q.refusal = new(localreply.WatchRefused(code))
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
