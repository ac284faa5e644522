package share

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// lifetime is how long a feed lasts. The API server authorizes a watch only when it
	// begins: so long may a right outlast its removal, for open watches.
	lifetime = 10 * time.Minute
	// probation is how long a feed has to last before clients give up watches of their
	// own for it. An API server refuses an old version with a 200 and an ERROR event.
	probation = 250 * time.Millisecond
)

var (
	// ErrDetached ends a body, after a whole event, when the shared watch cannot serve
	// its client any longer. Nothing is wrong with the API server: another attempt can
	// continue the watch at once.
	ErrDetached = errors.New("the client has left a shared watch")
	// ErrRenewal is the ErrDetached of all clients of a shared watch whose time is over.
	// Their next attempts share a new one.
	ErrRenewal = fmt.Errorf("%w, whose time is over", ErrDetached)

	errBehind = fmt.Errorf("%w, which does not have its next event", ErrDetached)
	errUnfit  = fmt.Errorf("%w, whose events cannot be shared", ErrDetached)
)

var (
	feeding = guard.At("shared watch")
	timing  = guard.At("shared watch's timer")
)

// feed is a watch at an API server that clients share.
type feed struct {
	topic  *topic
	via    Transport
	id     string // its Audit-ID
	cancel context.CancelFunc

	// Guarded by topic.mu.
	users    int           // who reads from it or hopes to; it ends with the last
	asking   chan struct{} // closed when the request under way has its answer; nil: there is none
	header   http.Header   // of the answer; nil: the API server has not accepted it
	accepted time.Time     // when the API server last accepted this watch or a twin
	proven   bool          // its probation is over
	ring     ring
	failure  []byte // the ERROR event with which it has ended
	err      error  // why it has ended
}

// start starts a feed with the events after a version. like is a client's request. t.mu
// is held, and the caller becomes a user.
func (t *topic) start(like *h1.Request, via Transport, after uint64) *feed {
	ctx, cancel := context.WithTimeout(context.Background(), lifetime)
	f := &feed{
		topic: t, via: via, id: uuid.NewString(), cancel: cancel, asking: make(chan struct{}),
		ring: ring{floor: after, head: after, kept: &t.hub.kept},
	}
	t.feeds = append(t.feeds, f)
	r := feedRequest(like, f.id, after)
	err := errUnfit // if it panics
	feeding.Go(func() { err = f.run(ctx, r) }, func() {
		var e effects
		t.mu.Lock()
		defer t.unlock(&e)
		f.end(err, &e)
	})
	return f
}

// trusted reports whether a client may join without a request. topic.mu is held.
func (f *feed) trusted() bool { return time.Since(f.accepted) < trust }

// asked wakes those who wait for the request under way. topic.mu is held.
func (f *feed) asked() {
	if f.asking != nil {
		close(f.asking)
		f.asking = nil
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
		f.header, f.accepted = header, time.Now()
		f.asked()
		e.watches++
	}
}

// prove ends the probation, and takes over the clients that wait at watches of their own.
func (f *feed) prove() {
	var e effects
	f.topic.mu.Lock()
	defer f.topic.unlock(&e)
	f.proven = true
	for _, b := range f.topic.bodies {
		b.changeOver(&e)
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
	f.asked()
	f.wake(e)
}

// release takes a user away. topic.mu is held.
func (f *feed) release(e *effects) {
	if f.users--; f.users > 0 {
		return
	}
	f.end(context.Canceled, e)
	for len(f.ring.events) > 0 {
		f.ring.drop()
	}
}
