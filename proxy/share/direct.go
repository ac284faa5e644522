package share

import (
	"io"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

// directWatch is a watch at the API server that serves only one client. Its bytes are passed on
// unparsed, because the seat's stream.Watch parses them anyway and knows the client's resource
// version.
type directWatch struct {
	io.ReadCloser
	via         Transport
	contentType string
	ready       func() // the callback for its OnReady, created once

	// Guarded by topic.mu.
	read          int64               // how many bytes the reader has received
	paused        uint64              // the version after which the reader waits for an event; 0 if it may not switch now
	readyReported bool                // the reader was told that the next Read does not block
	request       *httpclient.Request // the request from which one feed may be started; nil if there was no identical watch
	started       *feed               // the feed that was started, which counts this watch as a user
}

// notifier is a body that can signal when it is readable, so that no goroutine has to block on it.
type notifier interface{ OnReady(f func()) }

// blocking hides OnReady, for a client whose direct watch lacks that method.
type blocking struct{ readyBody }

type readyBody interface {
	io.ReadCloser
	Ready() bool
}

// pause records that the reader is about to wait, either in Read or until notify is called. This is
// the moment at which the client can switch to a feed. pause returns the client's direct watch, or
// nil if the client now reads from a feed.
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
			o.started = t.start(o.request, o.via, version)
			o.request = nil
			o.started.users++
		}
		b.switchToFeed(&e)
	}
	return b.directWatch
}

// SetResumable forwards [h2client.Body.SetResumable] to the client's direct watch.
func (b *body) SetResumable(resumable bool) {
	if o, _ := b.peek(); o != nil {
		h2client.SetResumable(o.ReadCloser, resumable)
	}
}

// noteDirectRead records that n bytes were read from the client's direct watch. It returns false if the
// client has switched to a feed meanwhile. The bytes are then dropped, because the feed has the
// same events.
func (b *body) noteDirectRead(n int) bool {
	b.topic.mu.Lock()
	defer b.topic.mu.Unlock()
	o := b.directWatch
	if o != nil {
		o.read += int64(n)
		o.paused = 0
		o.readyReported = false
	}
	return o != nil
}

// markReady records that the client's direct watch is readable, so that the next Read uses that
// watch. It returns false if the client has already switched to a feed.
func (b *body) markReady() bool {
	b.topic.mu.Lock()
	o := b.directWatch
	notify := b.notify
	if o != nil {
		o.paused = 0
		o.readyReported = true
		b.notify = nil
	}
	b.topic.mu.Unlock()
	if o != nil && notify != nil {
		notify()
	}
	return o != nil
}

// switchToFeed replaces the client's direct watch with a feed, if the client is waiting between two
// events and the feed has all later events. topic.mu is held.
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

// closeDirect ends the client's direct watch. topic.mu is held.
func (b *body) closeDirect(e *effects) {
	o := b.directWatch
	b.directWatch = nil
	if o.started != nil {
		o.started.release(e)
	}
	e.call(func() { o.Close() })
}
