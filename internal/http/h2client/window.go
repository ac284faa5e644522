package h2client

import (
	"container/list"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// A stream's window is how much the server may send ahead of the reader, and so how much it can send
// in one round trip. A stream is active while it is new or being read quickly, and until its reader
// has caught up or stalled. An active stream reserves its window in the [budget], so that flow control
// alone keeps such streams within the bound.
//
// HTTP/2 cannot take a window back, and a watch may need days to use it up. So any other stream gives
// up its reservation but keeps what is left of the window. If too many of those windows fill up, the
// budget evicts streams.
const (
	// streamWindow is the window that every stream has, even if nothing can be reserved.
	streamWindow = 32 << 10
	// quietWindow is the window of a stream that is not active, and whose reader has caught up.
	quietWindow = 256 << 10
	// largeWindow is the 4 MiB of client-go, and half as much again for the time stamps that kuberelay
	// has added to a followed log. Source: golang.org/x/net/http2, transportDefaultStreamFlow.
	largeWindow = 6 << 20
	// windowStep is the least that is worth a WINDOW_UPDATE, unless that is over half of the window.
	windowStep = 64 << 10

	// An active stream asks for as much as its reader takes in periodsAhead periods.
	period       = 250 * time.Millisecond
	periodsAhead = 8
	// stallAfter is how long bytes may wait without a read before the reader counts as stalled.
	stallAfter = 2 * time.Second
)

var windowGuard = guard.At("watch's window")

// window is the flow control of a [Body]. The connection's mutex guards it, and is held in all
// methods of this file.
type window struct {
	client   string        // who is charged; never changes
	credit   int           // bytes that the server may send
	active   *list.Element // in [conn.active]; nil unless the stream is active
	reviewAt time.Time     // when an active stream's reservation is reviewed next
	size     int           // the window that the budget allows an active stream
	usage    usage         // as last reported to the budget

	lastRead         time.Time // or when the wait for the reader or for the response began
	periodStart      time.Time
	recent, previous int // bytes read since periodStart, and in the period before
}

// wanted counts bytes that were just read, and returns the window that suits the reader's speed.
func (w *window) wanted(now time.Time, read int) int {
	if age := now.Sub(w.periodStart); age >= 2*period {
		w.periodStart = now
		w.previous = 0
		w.recent = 0
	} else if age >= period {
		w.periodStart = now
		w.previous = w.recent
		w.recent = 0
	}
	w.recent += read
	return periodsAhead * min(max(w.recent, w.previous), largeWindow/periodsAhead)
}

// openWindow gives a new stream its first window.
func (b *Body) openWindow(now time.Time) {
	w := &b.window
	w.lastRead = now
	b.activate(now)
	w.size = processBudget.reserve(b, largeWindow, 0, newStreamShare)
	b.updateWindow()
}

// activate makes the stream active until its next review, which is a period away.
func (b *Body) activate(now time.Time) {
	w := &b.window
	if w.active == nil {
		w.active = b.c.active.PushBack(b)
	}
	b.c.active.MoveToBack(w.active)
	w.reviewAt = now.Add(period)
	b.c.reviewAlarm.setBy(w.reviewAt)
}

// reviewWindows reviews the active streams that are due.
func (c *conn) reviewWindows(now time.Time) {
	for c.active.Len() > 0 {
		b, _ := c.active.Front().Value.(*Body)
		if b.window.reviewAt.After(now) {
			c.reviewAlarm.setBy(b.window.reviewAt)
			return
		}
		b.review(now)
	}
}

// review reduces the reservation of an active stream to what the stream still needs.
func (b *Body) review(now time.Time) {
	w := &b.window
	wanted := w.wanted(now, 0)
	switch {
	case (b.resp == nil || b.unread.size > 0) && now.Sub(w.lastRead) < stallAfter:
		b.activate(now) // the window may be about to fill up
	case wanted >= quietWindow:
		w.size = processBudget.reserve(b, wanted, 0, readStreamShare)
		b.activate(now)
	default:
		b.deactivate()
	}
}

// deactivate gives up the stream's reservation.
func (b *Body) deactivate() {
	if w := &b.window; w.active != nil {
		b.c.active.Remove(w.active)
		w.active = nil
		w.size = processBudget.reserve(b, 0, 0, readStreamShare)
	}
}

// reserveUnread reduces the reservation of a stream that has ended to the bytes that still wait.
func (b *Body) reserveUnread() {
	if b.unread.size == 0 {
		b.release()
	} else {
		processBudget.reserve(b, 0, b.unread.size, readStreamShare)
	}
}

// arrive queues the data of a DATA frame. length includes the frame's padding.
func (b *Body) arrive(data []byte, length int) error {
	w := &b.window
	if length > w.credit {
		return violation("more data than the stream's window allows")
	}
	w.credit -= length
	if b.unread.size == 0 {
		w.lastRead = b.c.lastFrame
	}
	b.unread.write(data)
	b.charge()
	if length > len(data) { // nobody reads padding
		b.updateWindow()
	}
	return nil
}

// consumed accounts for a read of n bytes.
func (b *Body) consumed(n int) {
	w := &b.window
	w.lastRead = time.Now()
	b.charge()
	if b.err != nil {
		b.reserveUnread()
		return
	}
	wanted := w.wanted(w.lastRead, n)
	if w.active == nil && wanted >= quietWindow {
		b.activate(w.lastRead)
	}
	if w.active != nil {
		w.size = processBudget.reserve(b, wanted, w.credit+b.unread.size, readStreamShare)
	}
	b.updateWindow()
}

// charge reports the size of the queue to the budget. If streams have to be evicted for it, that
// happens when the connection is unlocked, and so before the connection's next frame is read.
func (b *Body) charge() {
	if buffered := b.unread.size / chargeUnit * chargeUnit; buffered != b.window.usage.buffered {
		b.c.callbacks = append(b.c.callbacks, processBudget.charge(b, buffered)...)
	}
}

// updateWindow lets the server send as much as may wait for the reader.
func (b *Body) updateWindow() {
	w := &b.window
	size := max(w.size, streamWindow)
	if w.active == nil && b.unread.size == 0 {
		size = quietWindow
	}
	if free := size - b.unread.size - w.credit; free >= min(windowStep, size/2) {
		_ = b.c.framer.WriteWindowUpdate(b.id, uint32(free))
		w.credit += free
	}
}
