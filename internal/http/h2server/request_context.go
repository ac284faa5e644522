package h2server

import (
	"context"

	"github.com/kuberelay/kuberelay/internal/run/cancelable"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var following = guard.At("end of an HTTP/2 client's request")

// requestContext joins the context that net/http gives a stream to one of package cancelable, which
// the handler gets. Contexts that are derived from that one need no map and no channel.
type requestContext struct {
	stream context.Context
	cancel context.CancelCauseFunc
	stop   func() bool
}

// begin returns the handler's context, which has the values of the stream's, and ends with it.
func (c *requestContext) begin(stream context.Context) (ctx context.Context) {
	c.stream = stream
	ctx, c.cancel = cancelable.WithCause(context.WithoutCancel(stream))
	c.stop = guard.OnDoneWith(stream, following, (*requestContext).follow, c)
	c.catchUp()
	return ctx
}

func (c *requestContext) follow(stream context.Context) { c.cancel(context.Cause(stream)) }

// catchUp ends the handler's context now if the stream has ended. That otherwise takes another
// goroutine, and a handler whose read or write has failed asks its context whether the client has left.
func (c *requestContext) catchUp() {
	if c.stream != nil && c.stream.Err() != nil {
		c.follow(c.stream)
	}
}

// end is called when the handler has returned.
func (c *requestContext) end() {
	c.stop()
	c.follow(c.stream)
}
