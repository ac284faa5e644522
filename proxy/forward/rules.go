package forward

import (
	"context"
	"io"
	"net/http"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// The interfaces in this file are all that forwarding knows about access control. Single and shared
// listeners implement them separately, so that one kind of listener can never fall back to a rule of
// the other kind.

// Permit says whether an admitted request may still be sent.
type Permit interface {
	// Check returns why the request may no longer be sent, or nil if it may. Check is called before
	// each attempt, after the request was added to the registry. It therefore finds any change of
	// permissions that happened too early for the registry to end the request.
	Check() *flight.EndedError
	// Renew updates the cluster, the credential and the permissions of a stream that has lost its API
	// server. It returns why the stream may not continue, or nil if it may.
	Renew() *flight.EndedError
	// AllowsPod reports whether kuberelay's own rules would let the client get the pod whose log it requests.
	AllowsPod() bool
}

// Sender says with which credential, and as whom, a request is sent.
type Sender interface {
	// Credentials returns the credentials with which the cluster is called.
	Credentials() Credentials
	// LeaseAt returns the lease for an attempt at the upstream. A [TryAnotherError] sends the
	// request to another upstream.
	LeaseAt(ctx context.Context, u *upstream.Upstream) (*auth.Lease, error)
	// Connections returns the connections to the upstream that [Request.Lease] may use.
	Connections(u *upstream.Upstream) *upstream.Connections
	// Header fills in the header that goes upstream, except for Audit-ID. It reports whether the
	// credential in the header is the lease's, rather than one that the client sent.
	Header(h http.Header, scheme string) (injected bool)
	// NoCredential returns the failure for a request that has no credential to send. maybeProcessed is
	// true if an earlier attempt may have been processed.
	NoCredential(err error, maybeProcessed bool) *Failure
	// RefusedCredential returns the failure for a request whose credential the API server refuses,
	// when there is no newer credential. If it returns nil, the client gets the API server's own
	// response.
	RefusedCredential() *Failure
}

// TryAnotherError means that a credential must not be sent to one upstream, but may be sent to
// another.
type TryAnotherError struct{ Err error }

func (e TryAnotherError) Error() string { return e.Err.Error() }

func (e TryAnotherError) Unwrap() error { return e.Err }

// Reviewer makes the decisions that depend on a request's body or on the cluster's response.
type Reviewer interface {
	// NeedsPayload reports whether a small body is read whole even if its length is not known
	// in advance.
	NeedsPayload() bool
	// Review is called before the first attempt. It may return a response in place of the
	// cluster's. If it returns nil, the request goes to the cluster.
	Review() *Failure
	// Buffered is called after Review with a large body that is in memory. It must not keep the body.
	Buffered(body []byte)
	// Amend may change the cluster's response before any of it is passed on.
	Amend(resp *http.Response)
}

// ResponseRules say which responses may reach the client.
type ResponseRules interface {
	// Redirect checks where a response redirects to, and may rewrite the Location in its header h.
	// It returns false for a response that must not be passed on.
	Redirect(h http.Header, from Origin) bool
	// Switched checks the header of the API server's 101 before the client gets it. It returns the
	// tunnel's tap, if there is one, or a failure that replaces the 101.
	Switched(h http.Header) (Tap, *Failure)
	// NoUpgrade responds to the client when the API server neither switches protocols nor returns an
	// error.
	NoUpgrade(code int)
}

// Tap observes the bytes of a tunnel.
type Tap interface {
	// Join wraps the client's side of the tunnel, and returns the reader and the writer that the
	// tunnel uses instead. An error from either ends the tunnel.
	Join(fromClient io.Reader, toClient io.Writer) (io.Reader, io.Writer)
	// Explain may tell the client why kuberelay ends the tunnel. It is called after the last write.
	// If it returns false, the tunnel sends the reason itself.
	Explain(cause error) bool
}

// Origin is the part of an upstream's URL that clients do not see.
type Origin struct{ Scheme, Host, Path string }

// Observer follows a request from beginning to end, on the request's goroutine.
type Observer interface {
	// Begin is called before anything is sent. A failure refuses the request.
	Begin() *Failure
	// Answered is called after the response's header was sent to the client.
	Answered()
	// End is called last, even if a panic has prevented the call of Begin. The Request must not be
	// used after End.
	End()
}

// Flight is the request's entry in the registry, through which other goroutines can end its
// attempts. See [flight.Flight].
type Flight interface {
	Attempt(u *upstream.Upstream, resend bool, cancel context.CancelCauseFunc)
	Streaming(stream bool, frames *flight.Stream)
	Idle()
}

// Tracer follows the attempts of a request.
type Tracer interface {
	// Attempt is called before the request is sent, and returns the header to send. It must not
	// change h.
	Attempt(u *upstream.Upstream, h http.Header) http.Header
	// Outcome is called when the response's header arrives, or with a nil resp after an error. It
	// is called again if the body is aborted. After a hedge, u may differ from the upstream that
	// was passed to Attempt.
	Outcome(u *upstream.Upstream, label string, failed bool, resp *http.Response)
	// Left is called when the attempt is over, even if the attempt was refused before the call of
	// Attempt.
	Left()
}
