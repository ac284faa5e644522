package forward

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// The interfaces of this file are all that forwarding knows of admission. Single and shared
// listeners implement them separately, so that neither can fall back to a rule of the other's.

// Permit says whether an admitted request may still be sent.
type Permit interface {
	// Check returns why the request may not be sent any more; nil: it may. Check is called
	// before each attempt, when the registry already knows the request, and so finds a change
	// that the registry has missed.
	Check() *flight.EndedError
	// Renew gives a stream that has lost its API server the cluster, credential and rights
	// of now. It returns why the stream may not go on; nil: it may.
	Renew() *flight.EndedError
}

// Sender says with which credential, and as whom, a request is sent.
type Sender interface {
	// Credentials are those with which the cluster is called.
	Credentials() Credentials
	// LeaseAt returns the lease for an attempt at the upstream. A [TryAnotherError] sends the
	// request to another upstream.
	LeaseAt(ctx context.Context, u *upstream.Upstream) (*auth.Lease, error)
	// Connections are those to the upstream that [Request.Lease] may use.
	Connections(u *upstream.Upstream) *upstream.Connections
	// Header fills the header that goes upstream, but for Audit-ID. It reports whether the
	// credential in the header is the lease's, and not the client's own.
	Header(h http.Header, scheme string) (injected bool)
	// NoCredential answers when no credential can be sent. uncertain says that an earlier
	// attempt may have been processed.
	NoCredential(err error, uncertain bool) *Failure
	// RefusedCredential answers when the API server refuses the lease's credential and there
	// is no newer one; nil: the client gets the API server's own response.
	RefusedCredential() *Failure
}

// TryAnotherError is why a credential is not sent to one upstream, while another may get it.
type TryAnotherError struct{ Err error }

func (e TryAnotherError) Error() string { return e.Err.Error() }

func (e TryAnotherError) Unwrap() error { return e.Err }

// Why a credential is not sent to an upstream.
var (
	ErrGeneration = errors.New("the connection parameters have just changed")
	ErrPlainHTTP  = errors.New("the API server is reached over plain HTTP")
)

// Reviewer makes the decisions that depend on a request's body or on the cluster's response.
type Reviewer interface {
	// NeedsPayload reports whether a small body is read whole even if its length is not known
	// in advance.
	NeedsPayload() bool
	// Review is called before the first attempt. It may answer in the cluster's place; nil:
	// the request goes to the cluster.
	Review() *Failure
	// Amend may change the cluster's response before any of it is passed on.
	Amend(resp *http.Response)
}

// ResponseRules say which responses may reach the client.
type ResponseRules interface {
	// Redirect checks where a response leads, and changes the Location in its header h. It is
	// false for a response that must not be passed on.
	Redirect(h http.Header, from Origin) bool
	// Switched checks the header of the API server's 101, before the client gets it. It returns
	// the tunnel's tap, if it has one, or the answer that takes the place of the 101.
	Switched(h http.Header) (Tap, *Failure)
	// NoUpgrade answers for an API server that neither switches protocols nor refuses to.
	NoUpgrade(code int)
}

// Tap follows the bytes of a tunnel.
type Tap interface {
	// Join returns what the tunnel reads from and writes to in the client's place. An error of
	// either ends the tunnel.
	Join(fromClient io.Reader, toClient io.Writer) (io.Reader, io.Writer)
	// Explain may tell the client why the tunnel is ended from here. It comes after the last
	// write, and is false if it leaves that to the tunnel.
	Explain(cause error) bool
}

// Origin is the part of an upstream's URL that clients do not see.
type Origin struct{ Scheme, Host, Path string }

// Observer follows a request from beginning to end, on the request's goroutine.
type Observer interface {
	// Begin comes before anything is sent. A failure refuses the request.
	Begin() *Failure
	// Answered comes when the response's header was sent to the client.
	Answered()
	// End comes last, also after a panic that has prevented Begin. The Request must not be used
	// after End.
	End()
}

// Flight is the request's entry in the registry, through which others end its attempts: see
// [flight.Flight].
type Flight interface {
	Attempt(u *upstream.Upstream, resend bool, cancel context.CancelCauseFunc)
	Streaming(stream bool, frames *flight.Stream)
	Idle()
}

// Tracer follows the attempts of a request.
type Tracer interface {
	// Attempt comes before the request is sent, and returns the header to send. It must not
	// change h.
	Attempt(u *upstream.Upstream, h http.Header) http.Header
	// Outcome comes with the response's header, or with an error: then resp is nil. It comes
	// again if the body breaks off. A hedge may answer from another upstream than Attempt's.
	Outcome(u *upstream.Upstream, outcome string, failed bool, resp *http.Response)
	// Left comes when the attempt is over, also if it was refused before Attempt.
	Left()
}
