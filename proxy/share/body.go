package share

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"
)

// body is the response body of one attempt. It reads from a feed, or at first from the client's
// direct watch (see direct.go).
type body struct {
	seat     *Seat
	topic    *topic
	ctx      context.Context
	deadline time.Time // from timeoutSeconds; zero if there is none

	// Guarded by topic.mu.
	index       int          // the position in topic.bodies
	directWatch *directWatch // nil if the body reads from the feed, or is closed
	feed        *feed
	version     uint64 // the reader has all events up to this version, except for rest
	next        int64  // the number of the feed's next event
	rest        []byte // the unread bytes of the current event
	err         error  // returned after rest
	notify      func() // the callback of OnReady
	changed     sync.Cond
	timer       *time.Timer // fires at the deadline
	unhook      func() bool // stops watching ctx
}

// newBody returns the body of the seat's attempt. topic.mu is held.
func (s *Seat) newBody(ctx context.Context) *body {
	b := &body{seat: s, topic: s.topic, ctx: ctx}
	b.changed.L = &s.topic.mu
	if s.span.timeout > 0 {
		b.deadline = time.Now().Add(s.span.timeout)
	}
	s.topic.add(b)
	s.body = b
	return b
}

// attach makes the body read from a feed. topic.mu is held.
func (b *body) attach(f *feed, next int64, e *effects) {
	b.feed = f
	b.next = next
	b.seat.feed = f.id
	f.users++
	e.clients++
	b.unhook = timerGuard.OnDone(b.ctx, b.interrupt)
	if !b.deadline.IsZero() {
		b.timer = timerGuard.After(time.Until(b.deadline), b.interrupt)
	}
}

// interrupt ends the body when its context has ended or its deadline has passed.
func (b *body) interrupt() {
	err := b.ctx.Err()
	if err == nil {
		err = io.EOF
	}
	var e effects
	b.topic.mu.Lock()
	defer b.topic.unlock(&e)
	if b.err == nil {
		b.err = err
	}
	b.wake(&e)
}

// advance finds the reader's next event or error in the feed. It returns false if the reader has to
// wait. topic.mu is held.
func (b *body) advance() bool {
	for f := b.feed; len(b.rest) == 0 && b.err == nil; {
		if b.version < f.ring.floor {
			b.err = errBehind
			break
		}
		b.next = max(b.next, f.ring.first)
		switch e := f.ring.at(b.next); {
		case e != nil:
			b.next++
			if follows(e.version, e.bookmark, b.version) {
				b.rest = e.bytes
				b.version = e.version
			}
		case f.err == nil:
			return false
		case f.failure != nil && b.version > f.ring.head: // the feed's ERROR may not apply to this client's later version
			b.err = errBehind
		default:
			b.rest = f.failure
			b.err = f.err
		}
	}
	return true
}

// wake wakes the reader if the feed has an event or an error for it. topic.mu is held.
func (b *body) wake(e *effects) {
	if !b.advance() {
		return
	}
	b.changed.Signal()
	if b.notify != nil {
		e.call(b.notify)
		b.notify = nil
	}
}

// Read implements [io.Reader].
func (b *body) Read(p []byte) (int, error) {
	if o := b.pause(nil); o != nil {
		if n, err := o.Read(p); b.noteDirectRead(n) {
			return n, err
		}
	}
	if err := b.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := b.readFeed(p)
	if errors.Is(err, ErrDetached) && b.seat.watch.Over(time.Now()) {
		err = io.EOF
	}
	return n, err
}

func (b *body) readFeed(p []byte) (n int, err error) {
	b.topic.mu.Lock()
	defer b.topic.mu.Unlock()
	for !b.advance() {
		b.changed.Wait()
	}
	if len(b.rest) == 0 {
		b.seat.behind = errors.Is(b.err, errBehind)
		b.seat.unshareable = errors.Is(b.err, errNotShareable)
		return 0, b.err
	}
	for n < len(p) && b.advance() && len(b.rest) > 0 {
		m := copy(p[n:], b.rest)
		n += m
		b.rest = b.rest[m:]
	}
	return n, nil
}

// Ready reports whether Read would return without waiting.
func (b *body) Ready() bool {
	o, ready := b.peek()
	if o == nil {
		return ready || b.ctx.Err() != nil
	}
	more, ok := o.ReadCloser.(interface{ Ready() bool })
	return ok && more.Ready() && b.markReady()
}

// peek returns the client's direct watch. If there is none, it reports whether the feed has an
// event or an error for the reader.
func (b *body) peek() (o *directWatch, ready bool) {
	b.topic.mu.Lock()
	defer b.topic.mu.Unlock()
	return b.directWatch, b.directWatch == nil && b.advance()
}

// OnReady calls f once, without a lock held, as soon as Read would not block. That may be
// immediately. f must not block.
func (b *body) OnReady(f func()) {
	if o := b.pause(f); o != nil {
		if o.ready == nil {
			o.ready = func() { b.markReady() }
		}
		o.ReadCloser.(notifier).OnReady(o.ready)
	}
}

// Close implements [io.Closer].
func (b *body) Close() error {
	var e effects
	b.topic.mu.Lock()
	defer b.topic.unlock(&e)
	switch f := b.feed; {
	case b.directWatch != nil:
		b.closeDirect(&e)
	case f == nil:
		return nil
	default:
		b.unhook()
		if b.timer != nil {
			b.timer.Stop()
		}
		if f.failure == nil {
			b.seat.rejoin = f.ring.head
		}
		b.feed = nil
		e.clients--
		f.release(&e)
	}
	b.topic.remove(b)
	b.rest = nil
	b.err = http.ErrBodyReadAfterClose
	b.wake(&e)
	return nil
}
