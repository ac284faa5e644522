package share

import (
	"io"

	"github.com/kuberelay/kuberelay/internal/http/h1"
)

// directWatch is a watch that one client has for itself. Its bytes are passed on unread: the
// seat's stream.Watch reads them anyway, and knows at which version the client is.
type directWatch struct {
	io.ReadCloser
	via         Transport
	contentType string
	ready       func() // for its OnReady; made once

	// Guarded by topic.mu.
	read          int64       // bytes that the reader has got
	paused        uint64      // the reader waits for the event after this version; 0: the reader may not switch now
	readyReported bool        // the reader was told that the next Read does not wait
	request       *h1.Request // from which a feed may be started, once; nil for a watch that was alone
	started       *feed       // that feed, of which it is a user
}

// notifier is a body that needs no goroutine to wait for it.
type notifier interface{ OnReady(f func()) }

// blocking hides OnReady, for a client whose own watch does not have it.
type blocking struct{ readyBody }

type readyBody interface {
	io.ReadCloser
	Ready() bool
}

// pause notes that the reader may wait now: in Read, or until notify is called. It returns
// the client's own watch; nil if it reads from a feed, perhaps from this moment on.
func (b *body) pause(notify func()) *directWatch {
	version, passed := b.seat.watch.Position()
	t := b.topic
	var e effects
	t.mu.Lock()
	defer t.unlock(&e)
	if notify != nil {
		b.notify = notify
	}
	switch o := b.directWatch; {
	case o == nil:
		b.wake(&e)
	case version > 0 && passed == o.read && !o.readyReported:
		o.paused = version
		if o.request != nil && t.hasIdentical() && t.feedAt(o.via) == nil {
			o.started, o.request = t.start(o.request, o.via, version), nil
			o.started.users++
		}
		b.switchToFeed(&e)
	}
	return b.directWatch
}

// keep notes that n bytes were read from the client's own watch. It reports false if the
// client has switched to a feed meanwhile: the feed has the same events.
func (b *body) keep(n int) bool {
	b.topic.mu.Lock()
	defer b.topic.mu.Unlock()
	o := b.directWatch
	if o != nil {
		o.read, o.paused, o.readyReported = o.read+int64(n), 0, false
	}
	return o != nil
}

// markReady notes that the client's own watch is ready, so that the next Read is from there.
// It reports false if the client has switched to a feed already.
func (b *body) markReady() bool {
	b.topic.mu.Lock()
	o, notify := b.directWatch, b.notify
	if o != nil {
		o.paused, o.readyReported, b.notify = 0, true, nil
	}
	b.topic.mu.Unlock()
	if o != nil && notify != nil {
		notify()
	}
	return o != nil
}

// switchToFeed replaces the client's own watch by a feed, if the client waits between two
// events and the feed has all that follow. topic.mu is held.
func (b *body) switchToFeed(e *effects) {
	o := b.directWatch
	if o == nil || o.paused == 0 {
		return
	}
	f := b.topic.feedAt(o.via)
	if f == nil || !f.settled || f.header.Get("Content-Type") != o.contentType {
		return
	}
	if next, fits := f.ring.find(o.paused); fits {
		b.version = o.paused
		b.attach(f, next, e)
		b.wake(e)
		b.closeDirect(e)
	}
}

// closeDirect ends the client's own watch. topic.mu is held.
func (b *body) closeDirect(e *effects) {
	o := b.directWatch
	b.directWatch = nil
	if o.started != nil {
		o.started.release(e)
	}
	e.call(func() { o.Close() })
}
