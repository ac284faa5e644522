package flight

import (
	"context"
	"errors"
)

// Causes with which attempts are cancelled. Package forward uses them to classify an attempt's outcome. Clients read
// their texts, which say "server" because an upstream may be a kuberelay host.
var (
	// ErrAbandoned cancels an attempt so that its request goes to another
	// upstream.
	ErrAbandoned = errors.New("the server stopped answering")
	// ErrCut cancels everything at an upstream that is DOWN.
	ErrCut = errors.New("the server is down")
	// ErrStopping ends what is in flight when kuberelay stops.
	ErrStopping = errors.New("kuberelay is shutting down")
)

// CloseReason says who ended a request. It is used as the annotation kuberelay/close-reason of
// audit events, and as a metric label.
type CloseReason string

// The close reasons. A request that ended normally has none.
const (
	CloseClient     CloseReason = "client"     // the client left
	CloseUpstream   CloseReason = "upstream"   // the API server aborted the response
	CloseDown       CloseReason = "down"       // the API server is down
	CloseShutdown   CloseReason = "shutdown"   // kuberelay stops
	CloseDrain      CloseReason = "drain"      // an operator drains the API server
	CloseRevoked    CloseReason = "revoked"    // an operator revoked the client
	CloseExpired    CloseReason = "expired"    // the client's token or certificate has expired
	CloseGrant      CloseReason = "grant"      // a grant from an access request has ended
	CloseRemoved    CloseReason = "removed"    // a reload removed the client, its credential, grant or listener
	CloseReload     CloseReason = "reload"     // a reload changed how the cluster is reached, or removed the API server
	ClosePolicy     CloseReason = "policy"     // a reload narrowed what the client may do
	CloseCredential CloseReason = "credential" // a reload replaced the grant's credential
	CloseLimit      CloseReason = "limit"      // the client exceeds its limit of watches for all hosts together
	CloseRecording  CloseReason = "recording"  // an exec session can no longer be recorded
	CloseOperator   CloseReason = "operator"   // an operator ended the exec session
	CloseNamespaces CloseReason = "namespaces" // the set of namespaces in a watch of namespaces has changed

	CloseHostRemoved CloseReason = "host_removed" // an operator removed this host
)

// EndedError is why kuberelay ended a request.
type EndedError struct {
	Reason  CloseReason
	Message string // shown to the client
	// Moves is true if resumable streams continue with another attempt instead of ending.
	Moves bool
}

// Moves reports whether a cause lets resumable streams continue with another attempt.
func Moves(cause error) bool {
	ended, ok := errors.AsType[*EndedError](cause)
	return ok && ended.Moves
}

func (e *EndedError) Error() string { return e.Message }

// Ended returns the error with which kuberelay has ended the request of ctx. It returns nil if the
// request is still running, or if the client has left.
func Ended(ctx context.Context) *EndedError {
	if ctx.Err() == nil {
		return nil
	}
	if ended, ok := errors.AsType[*EndedError](context.Cause(ctx)); ok {
		return ended
	}
	return nil
}
