package share

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

// Transport is the connections to one API server with one client certificate, or
// with none. It is compared with ==: a feed serves clients of its own transport only.
type Transport interface {
	// Watch sends the request. Closing the response's body must interrupt a blocked Read.
	Watch(ctx context.Context, r *httpclient.Request) (*http.Response, error)
}

// Hub has the shared watches of one cluster. The zero value is ready, and safe for
// concurrent use.
type Hub struct {
	// Count reports changes in the number of shared watches, and in the number of clients that read
	// from them. It must not block, and may be nil.
	Count func(watches, clients int)

	mu     sync.Mutex
	topics map[key]*topic // guarded by mu
}

// topic is a group of identical watches.
type topic struct {
	hub   *Hub
	key   key
	seats atomic.Int32 // changed only while hub.mu is held

	mu       sync.Mutex // also guards the topic's feeds and bodies
	upstream string     // the upstream that all the topic's watches use
	feeds    []*feed    // the running feeds, one for each transport
	bodies   []*body    // the open bodies
}

func (h *Hub) enter(k key) *topic {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.topics[k]
	if t == nil {
		if h.topics == nil {
			h.topics = make(map[key]*topic)
		}
		t = &topic{hub: h, key: k}
		h.topics[k] = t
	}
	t.seats.Add(1)
	return t
}

func (h *Hub) leave(t *topic) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t.seats.Add(-1) == 0 {
		delete(h.topics, t.key)
	}
}

func (t *topic) hasIdentical() bool { return t.seats.Load() > 1 }

// feedAt returns the transport's feed, or nil. t.mu is held.
func (t *topic) feedAt(via Transport) *feed {
	if i := slices.IndexFunc(t.feeds, func(f *feed) bool { return f.via == via }); i >= 0 {
		return t.feeds[i]
	}
	return nil
}

// add registers a body, and remove unregisters it. t.mu is held.
func (t *topic) add(b *body) {
	b.index = len(t.bodies)
	t.bodies = append(t.bodies, b)
}

func (t *topic) remove(b *body) {
	n := len(t.bodies) - 1
	last := t.bodies[n]
	t.bodies[b.index] = last
	last.index = b.index
	t.bodies = slices.Delete(t.bodies, n, n+1)
}

// effects collects the calls into other packages that a change requires. The calls are made after
// the topic is unlocked.
type effects struct {
	watches, clients int
	calls            []func()
}

func (e *effects) call(f func()) { e.calls = append(e.calls, f) }

// unlock unlocks the topic, and then makes the calls in e.
func (t *topic) unlock(e *effects) {
	t.mu.Unlock()
	if count := t.hub.Count; count != nil && (e.watches != 0 || e.clients != 0) {
		count(e.watches, e.clients)
	}
	for _, f := range e.calls {
		f()
	}
}
