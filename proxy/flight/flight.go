package flight

import (
	"context"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// phase is how far an attempt has come.
type phase uint8

const (
	idle      phase = iota // no attempt is under way
	waiting                // the request is sent or being sent, and no response headers have arrived
	streaming              // the response headers have arrived, and the body or a tunnel is passed on
)

// Flight is one client's request in flight, over all its attempts. C is the type that identifies
// the caller.
type Flight[C any] struct {
	Request[C]

	prev, next *Flight[C] // guarded by the shard's lock

	mu       sync.Mutex
	shard    *shard[C] // nil outside a registry
	phase    phase
	upstream *upstream.Upstream
	wait     wait // the latest attempt; in the shard's list while the phase is waiting
	resend   bool // the attempt may be abandoned and sent elsewhere
	stream   bool // a watch, a followed log or a tunnel
	cancel   context.CancelCauseFunc
	frames   *Stream // controls a stream that has frame boundaries; nil for other requests
}

// Request is what is known of a request in flight. It is set before [Registry.Add];
// after that, only [Flight.Move] changes it.
type Request[C any] struct {
	// Kind is "watch", "log", "upgrade" or "connection" (passthrough), or empty for a short request.
	Kind string
	// Listener and Cluster identify where the request arrived and where it goes. They are compared
	// with ==.
	Listener, Cluster any
	// Caller is the authenticated client of a shared listener, and End ends its whole request. On a single
	// listener End is nil.
	Caller C
	End    context.CancelCauseFunc
	// Moves is true if another attempt can continue the request's stream.
	Moves bool
	// Watch is true for a watch, including one over WebSocket, whose Kind is "upgrade".
	Watch bool
	// Method, Path and Host are what a single listener's filter checks.
	Method, Path, Host string
}

// Move records that the request continues at another cluster, or as another caller.
func (f *Flight[C]) Move(cluster any, caller C) {
	f.mu.Lock()
	f.Cluster = cluster
	f.Caller = caller
	f.mu.Unlock()
}

// Attempt records that the request is being sent to an upstream. resend is true if the request may be sent to
// another upstream when this one stops responding.
func (f *Flight[C]) Attempt(u *upstream.Upstream, resend bool, cancel context.CancelCauseFunc) {
	now := time.Now()
	f.mu.Lock()
	f.leaveWaitList()
	f.phase = waiting
	f.upstream = u
	f.wait = wait{upstream: u, since: now}
	f.joinWaitList()
	f.resend = resend
	f.cancel = cancel
	f.mu.Unlock()
}

// Streaming records that the response headers have arrived. frames is nil if the stream cannot be
// ended between two frames.
func (f *Flight[C]) Streaming(stream bool, frames *Stream) {
	f.mu.Lock()
	f.leaveWaitList()
	f.phase = streaming
	f.stream = stream
	f.frames = frames
	f.mu.Unlock()
}

// Idle notes that the attempt is over.
func (f *Flight[C]) Idle() {
	f.mu.Lock()
	f.leaveWaitList()
	f.phase = idle
	f.upstream = nil
	f.cancel = nil
	f.frames = nil
	f.mu.Unlock()
}

// Done takes the flight out of its registry.
func (f *Flight[C]) Done() {
	f.mu.Lock()
	s := f.shard
	f.leaveWaitList()
	f.shard = nil
	f.mu.Unlock()

	s.mu.Lock()
	if f.prev != nil {
		f.prev.next = f.next
	} else {
		s.first = f.next
	}
	if f.next != nil {
		f.next.prev = f.prev
	}
	f.prev = nil
	f.next = nil
	s.count--
	s.mu.Unlock()
}
