package forward

import (
	"bytes"
	"errors"
	"io"
	"net"
	"time"

	"github.com/kuberelay/kuberelay/proxy/errorstream"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/frame"
)

// errServerLost is the reason for an exec session whose server has not ended it.
var errServerLost = errors.New("the connection to the server was lost")

// ending tells a client why its tunnel ends. Its methods are called after the last write to the client.
type ending struct {
	client net.Conn
	exec   bool // the tunnel is an exec or attach session

	// Each of these may be nil.
	tap         Tap
	webSocket   *frame.WebSocket // the server's frames
	errorStream errorStream
}

// errorStream is the writer for the server's bytes in an exec session, and can make that session fail.
type errorStream interface {
	io.Writer
	Fail(cause error) bool
}

// sendCloseReason tells the client why kuberelay ends its tunnel. It reports whether a reason may be on its way.
func (e *ending) sendCloseReason(cause error) bool {
	// On a busy machine, the deadline for the last frame may have passed by now.
	_ = e.client.SetWriteDeadline(time.Now().Add(tunnelCloseTimeout))
	return e.send(cause)
}

// reportLostServer tells the client of an exec session if the server's connection has ended before the session. Like
// the output in front of it, the reason waits for a slow client. Before version 4, SPDY does not show how a session
// has ended.
func (e *ending) reportLostServer() {
	if e.exec && (e.webSocket != nil || e.errorStream != nil) {
		e.send(errServerLost)
	}
}

// send uses an exec session's error stream if possible. Otherwise it sends a WebSocket close frame, as for a
// terminal, which has no stderr for the reason. It sends nothing inside another frame, or after the server's own
// end of the session.
func (e *ending) send(cause error) bool {
	switch {
	case e.errorStream != nil:
		return e.errorStream.Fail(cause)
	case e.tap != nil && e.tap.Explain(cause):
		return true
	case e.webSocket == nil || e.webSocket.Closed() || !e.webSocket.Boundary():
		return false
	}
	var closing []byte
	if ended, ok := errors.AsType[*flight.EndedError](cause); ok {
		closing = frame.Close(frame.PolicyViolation, ended.Error())
	} else if e.exec {
		closing = frame.Close(frame.InternalError, errorstream.Reason(cause))
	} else {
		return false
	}
	_, err := e.client.Write(closing) // fails if the client has left
	return err == nil
}

// finishFrame passes on the rest of the frame in which [direction.pass] was interrupted, so that a reason can follow.
// Holding back every frame until it is complete would cost bulk output a copy and more TLS records.
func (d *direction) finishFrame(client, server net.Conn) {
	if !d.interrupted || d.frames == nil {
		return
	}
	deadline := time.Now().Add(tunnelCloseTimeout)
	_ = client.SetWriteDeadline(deadline) // the write fails too
	_ = server.SetReadDeadline(deadline)  // the read fails too
	buf, _ := tunnelBuffers.Get().(*[]byte)
	defer tunnelBuffers.Put(buf)
	src := io.MultiReader(bytes.NewReader(d.unsent), d.src)
	for err := error(nil); err == nil && !d.frames.Boundary(); {
		var n int
		n, err = src.Read(*buf)
		written, werr := d.dst.Write((*buf)[:d.frames.Step((*buf)[:n])])
		d.bytes += int64(written)
		if werr != nil {
			client.Close() // frames has counted bytes that the client lacks, so nothing may follow
			return
		}
	}
}
