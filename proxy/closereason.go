package proxy

import (
	"context"
	"errors"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

// endedHere reports whether the cause of a stream's end is kuberelay, and neither
// of its sides.
func endedHere(cause error) bool {
	if errors.Is(cause, flight.ErrStopping) {
		return true
	}
	_, ok := errors.AsType[*flight.EndedError](cause)
	return ok
}

// brokenBy returns who ended the attempt, whose context has the cause, or err if
// nobody did.
func brokenBy(cause, err error) error {
	switch {
	case errors.Is(cause, flight.ErrCut), errors.Is(cause, flight.ErrAbandoned), endedHere(cause):
		return cause
	case errors.Is(cause, context.Canceled):
		return errClientLeft
	}
	return err
}

// clientLeft reports whether the client has closed the connection, or its side of
// it.
func (x *exchange) clientLeft() bool {
	return x.r.Context().Err() != nil && flight.Ended(x.r.Context()) == nil
}

// closeReason returns who ended the exchange before its own end; "": nobody.
func (x *exchange) closeReason() flight.CloseReason {
	if ended := flight.Ended(x.r.Context()); ended != nil {
		return ended.Reason
	}
	err := x.result.err()
	if ended, ok := errors.AsType[*flight.EndedError](err); ok {
		return ended.Reason
	}
	switch {
	case err == nil:
		return x.result.closedBy
	case errors.Is(err, flight.ErrCut), errors.Is(err, flight.ErrAbandoned):
		return flight.CloseDown
	case errors.Is(err, flight.ErrStopping):
		return flight.CloseShutdown
	case errors.Is(err, errClientLeft), x.clientLeft():
		return flight.CloseClient
	case x.result.closedBy != "":
		return x.result.closedBy
	case x.result.streamed:
		return flight.CloseUpstream
	}
	return "" // the answer says it
}
