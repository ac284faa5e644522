package accesscontrol

import (
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// Registry tracks the requests in flight and their callers.
type Registry = flight.Registry[*Caller]

// Request is a request that has passed access control.
type Request struct {
	forward.Request
	// Caller identifies who makes the request. It is nil on a single listener.
	Caller *Caller
	// Duration and ClosedBy are set once, when the request ends. So the request's audit event, span
	// and record agree, and none of their durations includes the time for writing the others.
	Duration time.Duration
	ClosedBy flight.CloseReason

	listener *Listener
	flight   flight.Flight[*Caller]
	begun    bool // the request was added to the registry

	// The fields for a shared listener.
	limiter *limit.Limiter // the limiter that counts the request
	unblock func()         // see [forward.Request.UnblockOnEnd]
	tunnel  tunnel

	namespaces    *namespaceList   // nil unless the request is for the namespaces that a policy names
	reviewFailure *forward.Failure // the result of [shared.Review], even if the client has left
	createdName   string           // see [shared.Buffered]
}

// requests saves an allocation for each request. Code that may run after [forward.Observer.End]
// must not hold a reference to the Request.
var requests = sync.Pool{New: func() any { return new(Request) }}

func (l *Listener) newRequest(admitted *forward.Request) *Request {
	r := requests.Get().(*Request)
	r.Request = *admitted
	r.listener = l
	r.Listener = &l.Listener
	r.Flight = &r.flight
	return r
}

// begin adds the request to the registry, through which it can be ended from now on.
func (r *Request) begin() {
	f := &r.flight
	f.Kind = r.StreamKind()
	f.Moves = r.Resumable
	f.Listener = r.listener.Owner
	f.Cluster = r.Cluster
	f.Caller = r.Caller
	f.Watch = r.Target.Verb == "watch"
	f.Method = r.HTTP.Method
	f.Path = r.Path
	f.Host = r.HTTP.Host
	r.listener.Registry.Add(f)
	r.begun = true
	r.listener.Observer.Begin(r)
}

// finish removes the request from the registry. It returns false if a panic has prevented the call
// of begin, in which case there is nothing to record.
func (r *Request) finish() bool {
	if r.begun {
		r.flight.Done()
		r.Duration = time.Since(r.Start)
		r.ClosedBy = r.CloseReason()
	}
	return r.begun
}

// recycle returns a request that has ended to its pool.
func (r *Request) recycle() {
	*r = Request{}
	requests.Put(r)
}
