package proxy

import (
	"errors"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

// errDrained ends a stream that was asked to end, between two frames.
var errDrained = errors.New("drained")

// errServerDrained ends a stream at an API server that is drained.
var errServerDrained = &flight.EndedError{Reason: flight.CloseDrain, Message: "an operator drains the API server", Moves: true}

// streamOf lets the registry end the stream that the attempt under way has begun. resumable
// tells that another one could go on with it.
func (b *body) streamOf(x *exchange, between, resumable bool) {
	if b.stream == nil {
		b.stream = flight.NewStream(x.at.cancel)
	} else {
		b.stream = b.stream.Next(x.at.cancel)
	}
	b.stream.At(between, resumable)
	x.flight.Streaming(true, b.stream)
	switch why := b.stream.Ending(); {
	case why != nil: // between two attempts
		x.at.cancel(why)
	case x.h.now().draining.Load():
		b.stream.Drain(flight.ErrStopping)
	}
	if x.cluster.Pool.DrainedSince(x.at.Attempt) { // while it had not answered
		b.stream.Drain(errServerDrained)
	}
}

// end ends the client's side of a stream, after a whole frame. A watch ends
// cleanly, and its client starts a new one. A log is broken off: after a clean
// end it would pass for complete.
func (b *body) end() {
	if b.x.target.Verb != "watch" {
		b.abort()
	}
}

// abort breaks the client's connection off after what was sent: the client must
// see an error, not a short answer that looks whole.
func (b *body) abort() {
	_ = b.control.Flush() // on error the connection is broken already
	b.x.upload.hangUp()
}

// finish ends the client's answer when the upstream's has ended early. whole says
// that the client has whole frames only.
func (b *body) finish(err, cause error, whole bool) (lost error) {
	x := b.x
	switch {
	case errors.Is(err, errDrained):
		x.result.brokenBy = b.stream.Ending()
		b.end()
		return nil
	case !b.clientGone && whole && endedHere(cause):
		x.result.brokenBy = cause
		b.end()
		return nil
	}
	x.result.brokenBy = brokenBy(cause, err)
	b.abort()
	if b.clientGone || x.r.Context().Err() != nil {
		err = nil // the client is the reason, not the upstream
	}
	return err
}
