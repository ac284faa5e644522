package share

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
	"uuid"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// lifetime is how long a feed lasts. The API server authorizes a watch only when it begins, so open
	// watches may continue for this long after a permission was removed.
	lifetime = 10 * time.Minute
	// settleTime is how long a feed has to last before clients give up their direct watches for it.
	// The wait is needed because an API server refuses an old version with a 200 that is followed
	// by an ERROR event.
	settleTime = 250 * time.Millisecond
)

var (
	// ErrDetached ends a body, after a complete event, when the shared watch can no longer serve
	// its client. The API server is not at fault, so another attempt can continue the watch
	// immediately.
	ErrDetached = errors.New("the client has left a shared watch")
	// ErrRenewal is the ErrDetached that all clients of a shared watch get at the end of its
	// lifetime. Their next attempts share a new watch.
	ErrRenewal = fmt.Errorf("%w, whose time is over", ErrDetached)

	errBehind       = fmt.Errorf("%w, which does not have its next event", ErrDetached)
	errNotShareable = fmt.Errorf("%w, whose events cannot be shared", ErrDetached)
)

var (
	feedGuard  = guard.At("shared watch")
	timerGuard = guard.At("shared watch's timer")
)

// feed is a watch at an API server that clients share.
type feed struct {
	topic  *topic
	via    Transport
	id     string // the feed's Audit-ID
	cancel context.CancelFunc

	// Guarded by topic.mu.
	users    int           // clients that read from the feed or wait for it; the feed ends with the last one
	pending  chan struct{} // closed when the request in flight has its response; nil if there is no such request
	header   http.Header   // the response's header; nil until the API server has accepted the watch
	accepted time.Time     // when the API server last accepted this watch or an identical one
	settled  bool          // the feed has lasted for settleTime
	ring     ring
	failure  []byte // the ERROR event that ended the feed, if any
	err      error  // why the feed has ended
}

// start starts a feed with the events after a version. The feed's request is derived from the given
// request of a client. The caller holds t.mu, and has to count itself as a user.
func (t *topic) start(like *httpclient.Request, via Transport, after uint64) *feed {
	ctx, cancel := context.WithTimeout(context.Background(), lifetime)
	f := &feed{
		topic: t, via: via, id: uuid.New().String(), cancel: cancel, pending: make(chan struct{}),
		ring: ring{floor: after, head: after, all: &processRings},
	}
	t.feeds = append(t.feeds, f)
	r := feedRequest(like, f.id, after)
	err := errNotShareable // the result if run panics
	feedGuard.Go(func() { err = f.run(ctx, r) }, func() {
		var e effects
		t.mu.Lock()
		defer t.unlock(&e)
		f.end(err, &e)
	})
	return f
}

// recentlyAuthorized reports whether a client may join without a request. topic.mu is held.
func (f *feed) recentlyAuthorized() bool { return time.Since(f.accepted) < authorizedFor }

// finishPending wakes the clients that wait for the request in flight. topic.mu is held.
func (f *feed) finishPending() {
	if f.pending != nil {
		close(f.pending)
		f.pending = nil
	}
}

// open notes that the API server has accepted the feed.
func (f *feed) open(header http.Header) {
	header = header.Clone()
	for _, name := range []string{auditID, "Date", "Content-Length"} {
		delete(header, name)
	}
	var e effects
	f.topic.mu.Lock()
	defer f.topic.unlock(&e)
	if f.err == nil {
		f.header = header
		f.accepted = time.Now()
		f.finishPending()
		e.watches++
	}
}

// settle marks the feed as settled, and switches the clients that wait on direct watches to the
// feed.
func (f *feed) settle() {
	var e effects
	f.topic.mu.Lock()
	defer f.topic.unlock(&e)
	f.settled = true
	for _, b := range f.topic.bodies {
		b.switchToFeed(&e)
	}
}

// wake wakes the feed's clients. topic.mu is held.
func (f *feed) wake(e *effects) {
	for _, b := range f.topic.bodies {
		if b.feed == f {
			b.wake(e)
		}
	}
}

// end ends the feed. Its clients still get what is in the ring. topic.mu is held.
func (f *feed) end(err error, e *effects) {
	if f.err != nil {
		return
	}
	f.err = err
	f.topic.feeds = slices.DeleteFunc(f.topic.feeds, func(other *feed) bool { return other == f })
	if f.header != nil {
		e.watches--
	}
	e.call(f.cancel)
	f.finishPending()
	f.wake(e)
}

// release removes one user, and ends the feed after the last one. topic.mu is held.
func (f *feed) release(e *effects) {
	f.users--
	if f.users > 0 {
		return
	}
	f.end(context.Canceled, e)
	for len(f.ring.events) > 0 {
		f.ring.drop()
	}
}
