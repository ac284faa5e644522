package h2server

import (
	"context"

	"github.com/kuberelay/kuberelay/internal/run/cancelable"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var cancelGuard = guard.At("end of an HTTP/2 client's request")

// requestContext propagates cancellation from net/http's stream context to the handler's context. The latter
// comes from package cancelable, so deriving contexts from it allocates no map or channel.
type requestContext struct {
	stream context.Context
	cancel context.CancelCauseFunc
	stop   func() bool
}

// begin returns the handler's context, which inherits the stream context's values and cancellation.
func (c *requestContext) begin(stream context.Context) (ctx context.Context) {
	c.stream = stream
	ctx, c.cancel = cancelable.WithCause(context.WithoutCancel(stream))
	c.stop = guard.OnDoneWith(stream, cancelGuard, (*requestContext).propagateCancel, c)
	c.cancelIfStreamEnded()
	return ctx
}

func (c *requestContext) propagateCancel(stream context.Context) { c.cancel(context.Cause(stream)) }

// cancelIfStreamEnded cancels the handler's context synchronously if the stream has ended. After a failed
// read or write, a handler checks its context to see whether the client has left, and the asynchronous
// cancellation could come too late for that.
func (c *requestContext) cancelIfStreamEnded() {
	if c.stream != nil && c.stream.Err() != nil {
		c.propagateCancel(c.stream)
	}
}

// end is called when the handler has returned.
func (c *requestContext) end() {
	c.stop()
	c.propagateCancel(c.stream)
}
