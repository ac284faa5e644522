package h2client

import (
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// A stream's window is how much the server may send ahead of the reader, and so how much it can send
// in one round trip. Every stream has streamWindow. A stream has largeWindow from its beginning and
// while it is busy, if the budget has room for the difference.
//
// HTTP/2 cannot take a window back, and a watch may need days to use it up. So a quiet stream returns
// its part of the budget but keeps what is left of the window. It is then charged for the bytes that
// really wait beyond streamWindow, and ends if the budget has no room for them.
const (
	streamWindow = 256 << 10
	// largeWindow is the 4 MiB of client-go, and half as much again for the time stamps that kuberelay
	// has added to a followed log. Source: golang.org/x/net/http2, transportDefaultStreamFlow.
	largeWindow = 6 << 20
	// windowStep is the least that is worth a WINDOW_UPDATE.
	windowStep = 64 << 10

	// A stream is busy if it has received busyBytes within the current busyPeriod.
	busyBytes  = 64 << 10
	busyPeriod = 250 * time.Millisecond
)

var errUnread = errors.New("too much of the responses is waiting for clients that do not read")

var shrinking = guard.At("watch's window")

// window is the flow control of a [Body]. The connection's mutex guards it, and is held in all
// methods of this file except review.
type window struct {
	client  string      // who is charged
	credit  int         // bytes that the server may send
	charged int         // bytes of the budget; at least what waits for the reader beyond streamWindow
	large   *time.Timer // calls review; nil unless the stream has largeWindow
	recent  int         // bytes that have arrived since period
	period  time.Time
}

// grow gives the stream largeWindow, if that part of the budget has room.
func (b *Body) grow(within part) {
	if b.window.large == nil && b.err == nil && b.charge(largeWindow, within) {
		b.window.large = shrinking.After(busyPeriod, b.review)
	}
}

// review takes largeWindow from a stream that has become quiet. One that waits for its header or for
// its reader may be about to use the window.
func (b *Body) review() {
	b.c.mu.Lock()
	defer b.c.unlock()
	switch {
	case b.window.large == nil: // the stream has ended
	case b.resp == nil, b.unread.size > 0, b.busy(time.Now()):
		b.window.large.Reset(busyPeriod)
	default:
		b.shrink()
	}
}

// shrink returns the stream's part of the budget, except for the bytes that wait.
func (b *Body) shrink() {
	if b.window.large != nil {
		b.window.large.Stop()
		b.window.large = nil
	}
	b.charge(b.unread.size, wholeBudget) // succeeds, since the charge does not rise
}

// busy also begins a new period when that is due. The answer is then about the last one.
func (b *Body) busy(now time.Time) bool {
	w := &b.window
	busy := w.recent >= busyBytes
	if now.Sub(w.period) >= busyPeriod {
		w.period, w.recent = now, 0
	}
	return busy
}

// charge sets how many bytes may wait for the reader, and reports whether the budget allows it.
func (b *Body) charge(waiting int, within part) bool {
	w := &b.window
	more := max(0, waiting-streamWindow) - w.charged
	if more != 0 && !processBudget.add(w.client, more, within) {
		return false
	}
	w.charged += more
	return true
}

// arrive accounts for a DATA frame of that length, before its bytes are queued.
func (b *Body) arrive(length int) error {
	w := &b.window
	if length > w.credit {
		return violation("more data than the stream's window allows")
	}
	if w.large == nil && !b.charge(b.unread.size+length, wholeBudget) {
		return errUnread
	}
	b.busy(b.c.lastFrame)
	w.credit, w.recent = w.credit-length, w.recent+length
	return nil
}

// consumed accounts for a read.
func (b *Body) consumed() {
	if b.window.recent >= busyBytes {
		b.grow(forBusyStreams)
	}
	if b.window.large == nil {
		b.shrink()
	}
	b.updateWindow()
}

// updateWindow lets the server send as much as may wait for the reader.
func (b *Body) updateWindow() {
	size := streamWindow
	if b.window.large != nil {
		size = largeWindow
	}
	if free := size - b.unread.size - b.window.credit; free >= windowStep && b.err == nil {
		_ = b.c.framer.WriteWindowUpdate(b.id, uint32(free))
		b.window.credit += free
	}
}
