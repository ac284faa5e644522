package forward

import (
	"errors"

	"github.com/kuberelay/kuberelay/internal/proxy/answer"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Result is what the client has got.
type Result struct {
	Code        int      // 0: the client left before the answer
	Failure     Failure  // the answer is kuberelay's; zero: it is the upstream's
	Bytes       int64    // of the upstream's body, or of a tunnel to the client
	BytesIn     int64    // of a tunnel from the client
	Attempts    int      // that were sent
	Upstream    string   // the last one tried
	Former      []string // the latest upstreams that a stream had before that one
	SharedWatch string   // the Audit-ID of the last shared watch that a watch has read from
	BrokenBy    error    // who or what ended the body or the tunnel early; nil: nobody
	WriteFailed bool     // the client's connection is broken

	streamed bool               // the body, or a tunnel, has begun
	closedBy flight.CloseReason // the side that ended a tunnel
}

// Err is why the client has not got an upstream's whole response.
func (r *Result) Err() error {
	if r.BrokenBy != nil {
		return r.BrokenBy
	}
	return r.Failure.Cause
}

// Failure is an answer that kuberelay gives in an upstream's place.
type Failure struct {
	Answer  answer.Status // zero: the client has left, and gets none
	Cause   error         // for the operator; nil: the answer says it
	Refused Refused       // if the request was not sent
}

// FailureEnded is for a request that kuberelay has ended.
func FailureEnded(e *flight.EndedError) *Failure { return &Failure{Answer: answer.Ended(e), Cause: e} }

// Refused is why a request that passed the gates was not sent.
type Refused uint8

// The reasons.
const (
	RefusedNot        Refused = iota // it was sent
	RefusedCredential                // there was no credential, or the API server refused it
	RefusedAudit                     // its audit event could not be written
	RefusedPolicy                    // it is a write that needs more than the policy allows
	RefusedRecording                 // it is a shell that cannot be recorded
)

// ErrClientLeft is the error of a request whose client closed its connection.
var ErrClientLeft = errors.New("the client closed the connection")

// EndedHere reports whether the cause of a stream's end is kuberelay, and neither
// of its sides.
func EndedHere(cause error) bool {
	if errors.Is(cause, flight.ErrStopping) {
		return true
	}
	_, ok := errors.AsType[*flight.EndedError](cause)
	return ok
}

// clientLeft reports whether the client has closed the connection, or its side of
// it.
func (r *Request) clientLeft() bool {
	return r.HTTP.Context().Err() != nil && flight.Ended(r.HTTP.Context()) == nil
}

// CloseReason returns who ended the request before its own end; "": nobody.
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
	return "" // the answer says it
}
