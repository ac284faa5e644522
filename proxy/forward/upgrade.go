package forward

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"go.uber.org/zap"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kuberelay/kuberelay/internal/net/duplex"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/errorstream"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/frame"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/steering"
)

// An upgrade connects the client with a server that speaks WebSocket or SPDY/3.1. The request is
// retried only if it was provably not processed. The two connections are joined only after a 101
// response (CVE-2018-1002105, CVE-2020-8559).

// serveUpgrade handles the response to an upgrade. It returns false for an error response, which
// the caller passes on like any other response.
func (r reply) serveUpgrade() bool {
	resp := r.attempt.resp
	switch {
	case r.attempt.tunnel != nil:
		if tap, refused := r.Rules.Switched(resp.Header); refused == nil {
			r.tunnel(tap)
		} else {
			r.attempt.tunnel.Close()
			r.Fail(*refused)
		}
	case resp.StatusCode < http.StatusBadRequest:
		discard(resp)
		r.Rules.NoUpgrade(resp.StatusCode)
	default:
		return false
	}
	return true
}

var (
	tunnelEndGuard  = guard.At("tunnel end")
	tunnelDownGuard = guard.At("tunnel from the API server")
	tunnelUpGuard   = guard.At("tunnel from the client")
)

// tunnel joins the two connections until either side ends. If the server ends first, the client's
// connection outlives the request until the client has read everything.
func (r reply) tunnel(tap Tap) {
	ctx := r.attempt.ctx
	server := r.attempt.tunnel
	defer server.Close()
	client, buffered, err := http.NewResponseController(r.Writer).Hijack()
	if err != nil {
		r.Fail(Failure{Answer: localreply.BadGateway("the client's connection cannot be upgraded"), Cause: err})
		return
	}
	closeClient := func() { client.Close() }
	defer func() { closeClient() }()
	r.beginResponse(http.StatusSwitchingProtocols)
	r.Result.streamed = true
	r.Observer.Answered()
	silence.KeepAlive(server, r.Listener.KeepAlive)

	// The protocol also shows an exec below a path that kuberelay does not know, such as a gateway's.
	hasStatus := !r.WebSocket() && errorstream.HasStatus(r.attempt.resp.Header)
	end := ending{client: client, tap: tap, exec: r.isExec() || hasStatus}

	// Cancelling the attempt ends the tunnel. Reading from the API server stops first, so that the
	// last frame to the client is known before the client is sent the reason.
	interrupted := make(chan struct{})
	stop := tunnelEndGuard.OnDone(ctx, func() {
		_ = client.SetWriteDeadline(time.Now().Add(tunnelCloseTimeout)) // an error means that it is closed already
		if !end.exec || server.SetReadDeadline(time.Now()) != nil {
			server.Close()
		}
	}, func() { close(interrupted) })
	defer stop()
	r.Flight.Streaming(true, nil)
	if _, err := client.Write(server.Head()); err != nil {
		r.Result.BrokenBy = err
		return
	}
	down := direction{dst: client, src: server, findsError: r.isWebSocketExec()}
	up := direction{dst: &untilClosed{server: server}, src: buffered.Reader}
	switch {
	case hasStatus:
		up.dst, end.errorStream = errorstream.Follow(up.dst, client)
		down.frames = new(frame.SPDY)
	case r.isWebSocketExec() && !r.asksFor("tty"):
		end.errorStream = errorstream.FollowWebSocket(client, r.attempt.resp.Header, r.asksFor("stderr"))
		down.frames = new(frame.WebSocket)
	case r.WebSocket():
		end.webSocket = new(frame.WebSocket)
		down.frames = end.webSocket
	}
	if end.errorStream != nil { // behind the tap, which must not record its frames
		down.dst = end.errorStream
	}
	if tap != nil {
		up.src, down.dst = tap.Join(up.src, down.dst)
	}
	if end.exec {
		up.dst, down.dst = interceptPings(r.WebSocket(), up.dst, down.dst)
	}
	var directions sync.WaitGroup
	fromServer := make(chan error, 1)
	fromClient := make(chan error, 1)
	upErr := guard.ErrPanicked
	downErr := guard.ErrPanicked
	tunnelDownGuard.GoIn(&directions, func() { downErr = down.pass(ctx) }, func() { fromServer <- downErr })
	tunnelUpGuard.GoIn(&directions, func() { upErr = up.pass(ctx) }, func() { fromClient <- upErr })
	var first error
	select {
	case first = <-fromServer:
		r.Result.closedBy = flight.CloseUpstream
		fromServer <- first // put it back: it is awaited again before the close frame
	case first = <-fromClient:
		r.Result.closedBy = flight.CloseClient
	}
	if first != io.EOF {
		r.Result.BrokenBy = first
	}
	linger := false // the client is to read what was sent last
	if cause := context.Cause(ctx); cause != nil {
		r.Result.BrokenBy = cause
		<-interrupted
		last := <-fromServer
		r.Debug("tunnel is ended from here", zap.NamedError("last", last))
		if end.exec && tap == nil { // a tap passes on only whole frames
			down.finishFrame(client, server)
		}
		linger = end.sendCloseReason(cause) && end.exec
	} else if r.Result.closedBy == flight.CloseUpstream {
		end.reportLostServer()
		linger = stop()
	}
	if linger && client.SetReadDeadline(time.Now()) == nil {
		closeClient = func() { duplex.Linger(client) }
	} else {
		client.Close()
	}
	server.Close()
	directions.Wait() // the deadline, or closing the connections, ends the other direction
	r.Result.Bytes = down.bytes
	r.Result.BytesIn = up.bytes
	r.attempt.tunnelError = down.execError
	r.Debug("tunnel ended", zap.String("upstream", r.Result.Upstream), zap.Error(r.Result.BrokenBy))
}

// isExec reports whether the request is for an exec or attach session.
func (r *Request) isExec() bool {
	return r.Target.Subresource == "exec" || r.Target.Subresource == "attach"
}

// asksFor reports whether a boolean parameter of an exec is true, as the API server reads it.
func (r *Request) asksFor(option string) bool {
	var asks bool
	values := r.HTTP.URL.Query()[option]
	_ = runtime.Convert_Slice_string_To_bool(&values, &asks, nil) // it never fails
	return asks
}

// tunnelCloseTimeout bounds each wait of a tunnel that kuberelay ends: for its last write, for the rest
// of that frame, and for the reason. Together they stay below a second.
const tunnelCloseTimeout = closeTimeout / 2

// untilClosed writes to the server, and discards the client's bytes once that has failed. The other
// direction then ends the tunnel, after it has passed on what the server had sent before.
type untilClosed struct {
	server io.Writer
	closed bool
}

func (u *untilClosed) Write(p []byte) (int, error) {
	if !u.closed {
		_, err := u.server.Write(p)
		u.closed = err != nil
	}
	return len(p), nil
}

// direction is one direction of a tunnel.
type direction struct {
	dst    io.Writer
	src    io.Reader
	bytes  int64
	frames frameTracker // nil if frame boundaries are not needed

	interrupted bool   // pass has ended because of its context, and not at a failed write
	unsent      []byte // what pass had read by then

	findsError bool // execError is wanted
	execError  *steering.ServerError
}

// pass copies until either side or ctx ends.
func (d *direction) pass(ctx context.Context) error {
	buf, _ := tunnelBuffers.Get().(*[]byte)
	defer tunnelBuffers.Put(buf)
	for {
		n, err := d.src.Read(*buf)
		// Check the context before passing data on. An API server can answer TLS's close_notify
		// before Close has closed the socket, and its normal close of the WebSocket would tell the
		// client that the stream is complete.
		if ctx.Err() != nil {
			d.interrupted = true
			d.unsent = bytes.Clone((*buf)[:n])
			return context.Cause(ctx)
		}
		if d.findsError && d.execError == nil {
			d.execError = execError((*buf)[:n])
		}
		if n > 0 {
			written, werr := d.dst.Write((*buf)[:n])
			d.bytes += int64(written)
			for at := 0; d.frames != nil && at < written; {
				at += d.frames.Step((*buf)[at:written])
			}
			if werr != nil {
				return werr
			}
		}
		if err != nil {
			return err
		}
	}
}
