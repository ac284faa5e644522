package forward

import (
	"cmp"
	"errors"

	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// Result describes the response that the client has received.
type Result struct {
	Code        int      // 0 if the client left before the response
	Failure     Failure  // set if the response is kuberelay's own; zero if it is the upstream's
	Bytes       int64    // bytes of the upstream's body, or of a tunnel towards the client
	BytesIn     int64    // bytes of a tunnel from the client
	Attempts    int      // how many attempts were sent
	Upstream    string   // the last upstream that was tried
	Former      []string // the most recent upstreams that a stream used before that one
	SharedWatch string   // the Audit-ID of the last shared watch that a watch has read from
	BrokenBy    error    // why the body or the tunnel ended early; nil if it did not
	WriteFailed bool     // the client's connection is broken

	IsolatedError bool // the response is a 5xx that says nothing about the API servers
	HostFailed    bool // the upstream is a kuberelay host, and has marked the response as its own failure

	streamed bool               // the body, or a tunnel, has begun
	closedBy flight.CloseReason // the side that ended a tunnel
}

// Err returns why the client has not received an upstream's complete response.
func (r *Result) Err() error {
	return cmp.Or(r.BrokenBy, r.Failure.Cause)
}

// Failure is a response that kuberelay gives in place of an upstream's.
type Failure struct {
	Answer  localreply.Status // zero if the client has left and gets no response
	Cause   error             // the cause, for the operator; nil if Answer says everything
	Refused Refused           // why the request was not sent, if it was not
}

// FailureEnded returns the failure of a request that kuberelay has ended.
func FailureEnded(e *flight.EndedError) *Failure {
	return &Failure{Answer: localreply.Ended(e), Cause: e}
}

// Refused is why an admitted request was not sent.
type Refused uint8

// The values of [Refused].
const (
	RefusedNot        Refused = iota // the request was sent
	RefusedCredential                // there was no credential, or the API server refused it
	RefusedAudit                     // the request's audit event could not be written
	RefusedPolicy                    // the request needs more than the client's grant allows
	RefusedRecording                 // the request opens an exec session that cannot be recorded
)

// ErrClientLeft is the error of a request whose client closed its connection.
var ErrClientLeft = errors.New("the client closed the connection")

// EndedHere reports whether kuberelay, rather than the client or the upstream, has ended a stream.
func EndedHere(cause error) bool {
	_, ok := errors.AsType[*flight.EndedError](cause)
	return ok || errors.Is(cause, flight.ErrStopping)
}

// beginResponse records that the client gets its response headers.
func (r *Request) beginResponse(code int) {
	r.Result.Code = code
	r.responseBegun = true
}

// clientLeft reports whether the client has closed the connection, or its side of
// it.
func (r *Request) clientLeft() bool {
	return r.HTTP.Context().Err() != nil && flight.Ended(r.HTTP.Context()) == nil
}

// CloseReason returns who ended the request early, or "" if nobody did.
func (r *Request) CloseReason() flight.CloseReason {
	if ended := flight.Ended(r.HTTP.Context()); ended != nil {
		return ended.Reason
	}
	err := r.Result.Err()
	if ended, ok := errors.AsType[*flight.EndedError](err); ok {
		return ended.Reason
	}
	switch {
	case err == nil:
		return r.Result.closedBy
	case errors.Is(err, flight.ErrCut), errors.Is(err, flight.ErrAbandoned):
		return flight.CloseDown
	case errors.Is(err, flight.ErrStopping):
		return flight.CloseShutdown
	case errors.Is(err, ErrClientLeft), r.clientLeft():
		return flight.CloseClient
	case r.Result.closedBy != "":
		return r.Result.closedBy
	case r.Result.streamed:
		return flight.CloseUpstream
	}
	return "" // the response itself explains the failure
}
