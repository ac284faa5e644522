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
//
// The poller watches the socket, and so does not see TLS's close_notify. If a client sends only that, a watch
// without events continues until the client closes its socket. Python's asyncio first waits up to 30 s for the
// server's close_notify.
type inbound struct {
	conn   net.Conn
	cancel context.CancelCauseFunc // called when the client has left

	// These belong to the goroutine that reads conn.
	ahead    [1]byte
	hasAhead bool

	mu       sync.Mutex // guards what follows; never held while something waits
	watching bool
	hungUp   bool          // the poller has reported a hang-up
	deadline time.Time     // the read deadline of conn
	forget   func()        // removes conn from the poller; nil: conn is not polled
	timer    *time.Timer   // calls readAhead
	reading  chan struct{} // closed when readAhead is over; nil: it has not begun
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
	forget := p.Watch(rawio.Unwrap(in.conn), in.hangUp)
	in.mu.Lock()
	defer in.mu.Unlock()
	in.forget = forget
}

func (in *inbound) stopPolling() {
	in.mu.Lock()
	forget := in.forget
	in.mu.Unlock()
	if forget != nil {
		forget()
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
	if in.forget == nil { // the poller does not watch this connection
		if in.timer == nil {
			in.timer = readAheadGuard.After(readAheadAfter, in.readAhead)
		} else {
			in.timer.Reset(readAheadAfter)
		}
	}
	in.mu.Unlock()
	if hungUp {
		in.cancel(nil)
	}
}

func (in *inbound) readAhead() {
	done := make(chan struct{})
	defer close(done)
	in.mu.Lock()
	due := in.watching && in.reading == nil && !in.hasAhead
	if due {
		in.reading = done
		in.arm(time.Time{})
	}
	in.mu.Unlock()
	if !due {
		return
	}
	n, err := in.conn.Read(in.ahead[:])
	in.hasAhead = n > 0
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		in.cancel(nil)
	}
}

// stopWatching returns when the connection can be read again. The caller must then set a new read deadline.
func (in *inbound) stopWatching() {
	in.mu.Lock()
	reading := in.reading
	in.watching = false
	in.reading = nil
	if in.timer != nil {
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
