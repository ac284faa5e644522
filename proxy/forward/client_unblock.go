package forward

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

const (
	// closeTimeout is how long kuberelay waits for a client that does not read, when it ends the
	// client's request.
	closeTimeout = 500 * time.Millisecond
	// continueTimeout is the same for 100 Continue, which the HTTP server writes when the body is read.
	continueTimeout = 10 * time.Second
)

var unblockGuard = guard.At("request end")

// UnblockOnEnd makes sure that ending the request interrupts a blocked write or read, when the
// client does not read its response or does not send its body. The caller calls release when the
// request is over.
func (r *Request) UnblockOnEnd() (release func()) {
	u := &unblocker{writer: r.Writer, hasBody: r.HTTP.ContentLength != 0, done: make(chan struct{})}
	r.unblocker = u
	stop := guard.OnDoneWith(r.HTTP.Context(), unblockGuard, (*unblocker).requestEnded, u)
	return func() {
		r.unblocker = nil
		if !stop() {
			<-u.done
			u.setWriteDeadline(time.Time{})
		}
	}
}

// unblocker sets the deadlines of a request that kuberelay has ended. closeTimeout starts with
// the write in progress, or else with the next write. If it started at once, it could expire on a busy
// host before the client has been told why its request ends.
//
// beginWrite and endWrite do nothing on a nil unblocker.
type unblocker struct {
	writer  http.ResponseWriter
	hasBody bool
	done    chan struct{} // closed when requestEnded returns
	writing atomic.Bool
	pending atomic.Bool // the request has ended, and closeTimeout has not started yet
}

func (u *unblocker) requestEnded(ctx context.Context) {
	defer close(u.done) // also after a panic, because the request's goroutine waits for done
	if flight.Ended(ctx) == nil {
		return
	}
	if u.hasBody {
		u.setWriteDeadline(time.Now().Add(continueTimeout))
		_ = http.NewResponseController(u.writer).SetReadDeadline(time.Now()) // fails on a closed connection
	}
	u.pending.Store(true)
	if u.writing.Load() {
		u.startIfPending()
	}
}

func (u *unblocker) beginWrite() {
	if u != nil {
		u.writing.Store(true)
		u.startIfPending()
	}
}

func (u *unblocker) endWrite() {
	if u != nil {
		u.writing.Store(false)
	}
}

func (u *unblocker) startIfPending() {
	if u.pending.Swap(false) {
		u.setWriteDeadline(time.Now().Add(closeTimeout))
	}
}

func (u *unblocker) setWriteDeadline(t time.Time) {
	_ = http.NewResponseController(u.writer).SetWriteDeadline(t) // fails on a closed connection
}
