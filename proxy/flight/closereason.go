package flight

import (
	"context"
	"errors"
)

// Causes with which attempts are cancelled. The outcome table reads them.
var (
	// ErrAbandoned cancels an attempt so that its request goes to another
	// upstream.
	ErrAbandoned = errors.New("the API server stopped answering")
	// ErrCut cancels everything at an upstream that is DOWN.
	ErrCut = errors.New("the API server is down")
	// ErrStopping ends what is in flight when kuberelay stops.
	ErrStopping = errors.New("kuberelay is shutting down")
)

// CloseReason says who ended a request: the annotation kuberelay/close-reason
// of audit events, and a metric's label.
type CloseReason string

// The close reasons. A request that came to its own end has none.
const (
	CloseClient     CloseReason = "client"     // the client left
	CloseUpstream   CloseReason = "upstream"   // the API server broke off
	CloseDown       CloseReason = "down"       // the API server is down
	CloseShutdown   CloseReason = "shutdown"   // kuberelay stops
	CloseDrain      CloseReason = "drain"      // an operator drains the API server
	CloseRevoked    CloseReason = "revoked"    // an operator revoked the client
	CloseExpired    CloseReason = "expired"    // the client's token or certificate has expired
	CloseGrant      CloseReason = "grant"      // what was granted on request is over
	CloseRemoved    CloseReason = "removed"    // a reload removed the client, its evidence, grant or listener
	CloseReload     CloseReason = "reload"     // a reload changed how the cluster is reached, or removed the API server
	ClosePolicy     CloseReason = "policy"     // a reload narrowed what the client may do
	CloseCredential CloseReason = "credential" // a reload replaced the grant's credential
	CloseLimit      CloseReason = "limit"      // the client has more watches on all hosts together than it may
	CloseRecording  CloseReason = "recording"  // a shell can no longer be recorded
	CloseOperator   CloseReason = "operator"   // an operator ended the shell
)

// EndedError is why kuberelay ended a request.
type EndedError struct {
	Reason  CloseReason
	Message string // for the client
	// Moves tells that streams which can go on with another attempt do so instead.
	Moves bool
}

// Moves reports whether streams that can go on with another attempt do.
func Moves(cause error) bool {
	ended, ok := errors.AsType[*EndedError](cause)
	return ok && ended.Moves
}

func (e *EndedError) Error() string { return e.Message }

// Ended returns the error with which kuberelay has ended the request of ctx;
// nil: it goes on, or the client left.
func Ended(ctx context.Context) *EndedError {
	if ctx.Err() == nil {
		return nil
	}
	if ended, ok := errors.AsType[*EndedError](context.Cause(ctx)); ok {
		return ended
	}
	return nil
}
