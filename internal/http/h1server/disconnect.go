package h1server

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/hangup"
	"github.com/kuberelay/kuberelay/internal/net/rawio"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// readAheadAfter delays the read that detects a disconnect on a connection that the poller cannot watch. Most
// requests finish sooner, and never need that read.
const readAheadAfter = 5 * time.Millisecond

// past is a deadline that ends a read at once.
var past = time.Unix(1, 0)

// inbound is the receiving half of a client's connection. Between the end of a request and the end of its
// response, when nobody reads, inbound detects that the client disconnects: through the poller where that is
// possible, else by reading one byte ahead.
//
// The poller needs Linux. Elsewhere, the read ahead takes a goroutine, so an idle watch takes more memory.
// The poller alone does not see TLS's close_notify: see close_notify.go.
type inbound struct {
	conn   net.Conn
	secure bool                    // conn has TLS
	cancel context.CancelCauseFunc // called when the client has left

	// These belong to the goroutine that reads conn.
	ahead    [1]byte
	hasAhead bool

	mu       sync.Mutex // guards what follows; never held while something waits
	watching bool
	hungUp   bool          // the poller has reported a hang-up
	deadline time.Time     // the read deadline of conn
	polled   *hangup.Watch // nil: conn is not polled
	timer    *time.Timer   // calls checkWaiting if conn is polled, else readAhead
	reading  chan struct{} // closed when readAhead is over; nil: it is not running

	// These are guarded by mu too, and used only if conn has TLS and is polled.
	checkDue bool // the timer is running
	newer    bool // another request has begun since the timer was set
	waiting  bool // the request has lasted for waitCheckInterval
	hadInput bool // the poller has reported input during the latest request
}

// Read must not be called between watchDisconnect and stopWatching.
func (in *inbound) Read(p []byte) (int, error) {
	if in.hasAhead && len(p) > 0 {
		p[0] = in.ahead[0]
		in.hasAhead = false
		return 1, nil
	}
	return in.conn.Read(p)
}

// setDeadline bounds reads. It has no effect between watchDisconnect and stopWatching.
func (in *inbound) setDeadline(t time.Time) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.watching {
		in.arm(t)
	}
}

// idleFor bounds the wait for the next request. Setting a deadline costs a timer
// operation, so a deadline that is nearly right stays.
func (in *inbound) idleFor(d time.Duration) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if left := time.Until(in.deadline); left < d-d/8 || left > d {
		in.arm(time.Now().Add(d))
	}
}

// arm sets the read deadline. The caller holds mu.
func (in *inbound) arm(t time.Time) {
	in.deadline = t
	_ = in.conn.SetReadDeadline(t) // fails on a closed connection, as reads do
}

// poll registers the connection with the poller, if the poller supports it.
func (in *inbound) poll(p *hangup.Poller) {
	polled := p.Watch(rawio.Unwrap(in.conn), in.hangUp)
	in.mu.Lock()
	defer in.mu.Unlock()
	in.polled = polled
}

func (in *inbound) stopPolling() {
	in.mu.Lock()
	polled := in.polled
	if in.checkDue {
		in.timer.Stop()
	}
	in.mu.Unlock()
	if polled != nil {
		polled.Forget()
	}
}

// hangUp notes that the client will send no more. Bytes already sent are still read.
func (in *inbound) hangUp() {
	in.mu.Lock()
	in.hungUp = true
	watching := in.watching
	in.mu.Unlock()
	if watching {
		in.cancel(nil)
	}
}

var readAheadGuard = guard.At("client's leaving")

// watchDisconnect is called when a request has been read to its end.
func (in *inbound) watchDisconnect() {
	in.mu.Lock()
	in.watching = true
	hungUp := in.hungUp
	switch {
	case in.polled == nil:
		in.setTimer(readAheadAfter, (*inbound).readAhead)
	case in.checkDue: // short requests share one timer operation
		in.newer = true
	case in.secure:
		in.scheduleCheck()
	}
	in.hadInput = false
	in.mu.Unlock()
	if hungUp {
		in.cancel(nil)
	}
}

// setTimer calls f after d. A connection always passes the same f. The caller holds mu.
func (in *inbound) setTimer(d time.Duration, f func(*inbound)) {
	if in.timer == nil {
		in.timer = readAheadGuard.After(d, func() { f(in) })
	} else {
		in.timer.Reset(d)
	}
}

// readAhead reads one byte, and cancels the request if the connection has ended instead. If the connection is
// polled and has nothing to read, the poller waits for input in place of this goroutine.
func (in *inbound) readAhead() {
	done := make(chan struct{})
	defer close(done)
	if !in.beginReadAhead(done) {
		return
	}
	n, err := in.conn.Read(in.ahead[:])
	timedOut := errors.Is(err, os.ErrDeadlineExceeded)
	in.mu.Lock()
	in.hasAhead = n > 0
	in.reading = nil
	waiting := in.waiting
	in.mu.Unlock()
	switch {
	case timedOut && waiting:
		in.polled.OnInput(in.onInput)
	case err != nil && !timedOut:
		in.cancel(nil)
	}
}

// beginReadAhead reports whether a read ahead is needed. If so, stopWatching waits until done is closed.
func (in *inbound) beginReadAhead(done chan struct{}) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.watching || in.reading != nil || in.hasAhead {
		return false
	}
	in.reading = done
	if in.polled == nil {
		in.arm(time.Time{})
	} else {
		in.arm(time.Now().Add(inputTimeout))
	}
	return true
}

// stopWatching returns when the connection can be read again. The caller must then set a new read deadline.
func (in *inbound) stopWatching() {
	in.mu.Lock()
	reading := in.reading
	in.watching = false
	in.waiting = false
	in.reading = nil
	if in.polled == nil && in.timer != nil {
		in.timer.Stop()
	}
	if reading != nil {
		in.arm(past)
	}
	in.mu.Unlock()
	if reading != nil {
		<-reading
	}
}
