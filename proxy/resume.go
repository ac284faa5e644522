package proxy

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/share"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

const (
	// resumeWindow is how long a stream waits for an API server that can go on
	// with it. Its client sees only that nothing happens.
	resumeWindow = 30 * time.Second
	// resumeEvery is the least time between two API servers of a stream, when
	// the first has accepted it: one that ends or breaks off all watches must not
	// be asked without a pause.
	resumeEvery = time.Second
	// resumeHead is how long an API server may take to accept the stream. It may
	// hang although its probes pass.
	resumeHead = 5 * time.Second
	// resumePace is how many streams a second go on at one API server, so that it is
	// not asked for all at once, and resumeBurst how many do at once: these open the
	// connections that the others share.
	resumePace  = 500
	resumeBurst = 10
	// maxMisfits is how many answers may not fit: an API server that has just
	// started may not know a resource, or a right, yet. One that is busy, or has
	// lost its etcd, says nothing about the stream.
	maxMisfits = 5
	// maxFormer is how many upstreams of a stream's past are recorded.
	maxFormer = 16
)

// Why a stream goes on elsewhere: a label of kuberelay_stream_resumes_total.
const (
	resumeLost    = "lost"    // the connection broke
	resumeDown    = "down"    // the API server is DOWN
	resumeDrained = "drained" // an operator drains it
	resumeReload  = "reload"  // a reload replaced the credential, or how the cluster is reached
	resumeEnded   = "ended"   // it ended the stream before its time, as when it shuts down
	resumeExpired = "expired" // its history is too short: another one's may be longer
	resumeShared  = "shared"  // a shared watch cannot serve it any longer; its API server can
	resumePlain   = "plain"   // it has refused what was added to the query; no loss, and not counted
)

// How that went: the other label.
const (
	resumeDone       = "resumed"
	resumeImpossible = "impossible" // an event or a line might be lost or doubled
	resumeFailed     = "failed"     // no API server could be reached, or none had an answer that fits
)

var (
	// errSilent ends an attempt to go on with a stream.
	errSilent = errors.New("the API server does not accept the stream in time")
	// errForeign keeps a stream from an API server where its versions mean nothing.
	errForeign = errors.New("the kubeconfig may lead to another cluster now")
	// errNotResumed says that no API server goes on with a stream.
	errNotResumed = errors.New("the stream cannot go on")
)

// moves returns why the stream can go on elsewhere; "" if it cannot, since its end
// is the client's or kuberelay's.
func (b *body) moves(err, cause error) string {
	switch {
	case b.clientGone, b.x.r.Context().Err() != nil, errors.Is(err, errDrained), errors.Is(err, stream.ErrMismatch), errors.Is(err, errUnsettled):
		return ""
	case errors.Is(err, stream.ErrRefused):
		// Each API server is asked, and one address may stand for several.
		if b.refused = append(b.refused, b.x.at.ID()); len(b.refused) >= max(2, b.x.cluster.Pool.Eligible()) {
			return ""
		}
		return resumeExpired
	case errors.Is(err, stream.ErrPlain):
		return resumePlain
	case errors.Is(cause, flight.ErrCut), errors.Is(cause, flight.ErrAbandoned), errors.Is(cause, errSilent):
		return resumeDown
	case flight.Moves(cause):
		if drained(cause) {
			return resumeDrained
		}
		return resumeReload
	case cause != nil:
		return ""
	case errors.Is(err, share.ErrDetached):
		return resumeShared
	case errors.Is(err, errEndedEarly):
		return resumeEnded
	}
	return resumeLost
}

// drained reports whether an operator drains the API server.
func drained(cause error) bool {
	ended, ok := errors.AsType[*flight.EndedError](cause)
	return ok && ended.Reason == flight.CloseDrain
}

// resume finds an API server that goes on with the stream, which has had the last
// one since began. The error is errNotResumed or errRestored.
func (b *body) resume(reason string, broken error, began time.Time) error {
	x, lost := b.x, time.Now()
	result := resumeFailed
	stays := reason == resumeShared || reason == resumePlain                // nothing is wrong with the API server
	routine := reason == resumePlain || errors.Is(broken, share.ErrRenewal) // a renewal is one request for all twins
	defer func() {
		if reason != resumePlain && (!routine || result != resumeDone) {
			x.cluster.resumed(result, reason, time.Since(lost))
		}
	}()
	x.log("stream lost its API server", zap.String("upstream", x.at.ID()), zap.String("reason", reason))
	ctx, cancel := context.WithDeadline(x.r.Context(), lost.Add(resumeWindow))
	defer cancel()
	b.resp.Body.Close()
	if reason == resumeLost {
		for _, o := range x.h.observers {
			o.broken(x, broken)
		}
	}
	from := x.at.ID()
	x.result.origin = x.at.Value().Origin
	passed := append(slices.Clone(b.refused), from) // they are asked again when there is no other one
	if stays {
		passed = nil
	}
	x.leave()
	pause, misfits := 50*time.Millisecond, 0
	for paced := !routine; misfits < maxMisfits; paced, pause = true, min(2*pause, 2*time.Second) {
		query, ok := x.follow.Query(time.Now())
		if !ok {
			result = resumeImpossible
			return errNotResumed
		}
		if (reason == resumeEnded || reason == resumeLost) && !sleep(ctx, resumeEvery-time.Since(began)) || paced && x.cluster.pace(ctx) != nil {
			return errNotResumed
		}
		if x.h.now().draining.Load() {
			b.stream.Stop(flight.ErrStopping)
		}
		if ended := x.mode.renew(x); ended != nil {
			b.stream.Stop(ended)
		}
		if b.stream.Ending() != nil {
			return errNotResumed
		}
		if x.cluster.origin() != x.result.origin || !stays && !x.cluster.servesItself(ctx, x.target) {
			result = resumeImpossible
			return errNotResumed
		}
		x.out.query = "?" + query
		f := x.reach(time.Now(), passed...)
		var doubt error
		if f == nil && x.at.resp.StatusCode == http.StatusOK && (!stays || x.at.ID() != from || time.Since(lost) > versionAge) {
			doubt = verifyVersion(x, lost)
		}
		switch {
		case errors.Is(doubt, errRestored):
			result = resumeImpossible
			x.at.discard(balancer.Neutral)
			x.leave()
			return doubt
		case doubt != nil:
			x.log("API server does not report its resource version", zap.String("upstream", x.at.ID()), zap.Error(doubt))
			x.at.discard(balancer.Neutral)
			passed = append(passed, x.at.ID())
		case f == nil && b.accept():
			result = resumeDone
			if !stays || x.at.ID() != from {
				x.result.former = append(x.result.former[max(0, len(x.result.former)+1-maxFormer):], from)
			}
			return nil
		case f == nil:
			if !transient(x.at.resp.StatusCode) {
				misfits++
			}
			passed = append(passed, x.at.ID())
		case errors.Is(f.cause, errForeign):
			result = resumeImpossible
			x.leave()
			return errNotResumed
		default:
			if errors.Is(context.Cause(x.at.ctx), errSilent) {
				passed = append(passed, x.at.ID())
			}
			x.log("stream finds no API server", zap.Error(f.cause))
		}
		x.leave()
		if !sleep(ctx, pause) {
			return errNotResumed
		}
	}
	return errNotResumed
}

// transient reports whether a status says nothing about the request: the API server is busy,
// or has lost its etcd.
func transient(code int) bool {
	return code == http.StatusTooManyRequests || code >= http.StatusInternalServerError
}

// accept takes an answer that goes on with the stream.
func (b *body) accept() bool {
	x := b.x
	resp := x.at.resp
	if resp.StatusCode != http.StatusOK || !x.follow.Answer(resp.Header.Get("Content-Type"), resp.Header.Get("Content-Encoding")) {
		x.log("API server does not go on with the stream", zap.String("upstream", x.at.ID()), zap.Int("code", resp.StatusCode))
		x.at.discard(x.mode.outcome(x.at.Value(), x.at.verdict))
		return false
	}
	x.at.Report(x.mode.outcome(x.at.Value(), x.at.verdict))
	b.resp = resp
	return true
}

// concede ends the stream with the ERROR event of an API server that could not go
// on with it. It reports false if the client cannot read that.
func (b *body) concede() bool {
	watch, ok := b.x.follow.(*stream.Watch)
	if !ok || watch.Refusal() == nil {
		return false
	}
	return b.send(watch.Refusal()) == nil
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

// pace waits for a stream's turn to go on at another API server.
func (c *Cluster) pace(ctx context.Context) error {
	c.resumes.SetBurst(resumeBurst)
	c.resumes.SetLimit(rate.Limit(resumePace * max(1, c.Pool.Eligible())))
	return c.resumes.Wait(ctx)
}
