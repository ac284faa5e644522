package resume

import (
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// slowClient is how long a write to the client may take before the client counts as slow. If the
// API server ends the stream after such a write, the client is taken to be the cause.
const slowClient = 5 * time.Second

// errServerDrained ends a stream at an API server that is drained.
var errServerDrained = &flight.EndedError{Reason: flight.CloseDrain, Message: "an operator drains the API server", Moves: true}

// client is the side of a stream that stays the same when the API server changes.
type client struct {
	*forward.Request
	draining func() bool    // see [Listener]
	control  *flight.Stream // lets the registry end the stream between two frames
	framing  stream.Framing // the format of a watch's events, for an ERROR event of kuberelay's own
	slow     bool           // the last write took longer than slowClient
	gzip     *gzipEncoder   // nil unless kuberelay compresses the response
}

// isKuberelay reports whether the client is another kuberelay.
func (c *client) isKuberelay() bool {
	return c.Asked.FailsOver || c.HTTP.Header[hosts.ViaHeader] != nil
}

// register lets the registry end or move the stream during the current attempt of source. between is
// true if the client has received only complete frames. resumable is true if another attempt could
// continue the stream.
func (c *client) register(source *forward.Source, between, resumable bool) {
	cancel := source.Canceler()
	if c.control == nil {
		c.control = flight.NewStream(cancel)
	} else {
		c.control = c.control.Next(cancel)
	}
	c.control.At(between, resumable)
	c.Flight.Streaming(true, c.control)
	switch why := c.control.Ending(); {
	case why != nil: // the stream was ended between two attempts
		cancel(why)
	case c.draining():
		c.control.Drain(flight.ErrStopping)
	}
	if source.Drained() { // the drain began while the attempt waited for its response
		c.control.Drain(errServerDrained)
	}
}

// beginFrame reports whether the client may be sent the first piece of a frame. If so, a drain waits for the
// frame's end. Otherwise a drain may already have cancelled the attempt, and the rest would never arrive.
func (c *client) beginFrame(resumable bool) bool {
	c.control.At(false, resumable) // first, so that either a concurrent drain sees this, or it is seen below
	return c.control.Ending() == nil && c.control.Leaving() == nil
}

// renew rechecks the stream against shutdown and changes of access since it was admitted, and reports whether
// the stream may continue.
func (c *client) renew() bool {
	if c.draining() {
		c.control.Stop(flight.ErrStopping)
	}
	if why := c.Permit.Renew(); why != nil {
		c.control.Stop(why)
	}
	return c.control.Ending() == nil
}

// send writes any events that are batched for compression, and then p, to the client, and flushes.
func (c *client) send(p []byte) error {
	if c.gzip != nil {
		p = c.gzip.encode(p)
	}
	if len(p) == 0 {
		return nil
	}
	began := time.Now()
	if err := c.Write(p); err != nil {
		return err
	}
	err := c.Flush()
	c.slow = time.Since(began) > slowClient
	return err
}

// finish completes the body of a stream that ends cleanly.
func (c *client) finish() {
	if c.gzip != nil {
		_ = c.Write(c.gzip.end()) // the stream ends either way
	}
}

// stop ends a stream on kuberelay's behalf, after a complete frame. A watch ends cleanly, so that its
// client starts a new one; if the client has lost its access, an ERROR event says so first. A log is
// aborted, because after a clean end the client would take the log for complete.
func (c *client) stop(cause error) {
	c.Result.BrokenBy = cause
	if c.Target.Verb != "watch" {
		c.Abort()
		return
	}
	if why, ok := errors.AsType[*flight.EndedError](cause); ok {
		if a, ok := localreply.EndOfWatch(c.HTTP, why); ok {
			c.sendError(a)
		}
	}
	c.finish()
}

// sendError sends an ERROR event to a client that has only complete frames. It does nothing if the
// stream's format has no such event.
func (c *client) sendError(a localreply.Status) {
	_ = c.send(c.framing.ErrorEvent(a.Code, a.Reason, a.Message)) // the stream ends either way
}
