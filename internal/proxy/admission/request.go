package admission

import (
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Registry knows the requests in flight, and who makes them.
type Registry = flight.Registry[*Caller]

// Request is a request that has passed the gates.
type Request struct {
	forward.Request
	// Caller is who makes the request; nil on a single listener.
	Caller *Caller
	// Duration and ClosedBy are fixed when the request ends, so that its audit event, span and
	// record agree, and none of them includes the wait for another.
	Duration time.Duration
	ClosedBy flight.CloseReason

	listener *Listener
	flight   flight.Flight[*Caller]
	begun    bool // the registry knows the request

	// Of a shared listener.
	limiter *limit.Limiter // that counts the request
	unblock func()         // see [shared.unblockOnEnd]
	tunnel  tunnel
}

// requests saves an allocation for each request. Nothing that may run after
// [forward.Observer.End] has a reference to its Request.
var requests = sync.Pool{New: func() any { return new(Request) }}

func (l *Listener) newRequest(admitted *forward.Request) *Request {
	r := requests.Get().(*Request)
	r.Request, r.listener = *admitted, l
	r.Listener, r.Flight = &l.Listener, &r.flight
	return r
}

// begin enters the request in the registry, through which it can be ended from now on.
func (r *Request) begin() {
	f := &r.flight
	f.Kind, f.Listener, f.Cluster, f.Caller, f.Moves = r.StreamKind(), r.listener.Owner, r.Cluster, r.Caller, r.Resumable
	r.listener.Registry.Add(f)
	r.begun = true
	r.listener.Observer.Begin(r)
}

// finish takes the request out of the registry. It reports false if a panic has prevented begin:
// there is nothing to record then.
func (r *Request) finish() bool {
	if r.begun {
		r.flight.Done()
		r.Duration, r.ClosedBy = time.Since(r.Start), r.CloseReason()
	}
	return r.begun
}

// recycle returns a request that has ended to its pool.
func (r *Request) recycle() {
	*r = Request{}
	requests.Put(r)
}
