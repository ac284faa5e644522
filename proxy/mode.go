package proxy

import (
	"context"
	"errors"
	"net/http"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// mode is everything in which the data path of a single listener differs from
// that of a shared one. The two implementations share nothing, so that neither
// can fall back to a rule of the other's.
type mode interface {
	// client is the name of the identified client; "" on a single listener.
	client() string
	// allowed returns why the request may not be sent, or not be sent any more;
	// nil: it may. It is asked before each attempt, when the registry already knows
	// the request: a change that the registry missed is found here.
	allowed(x *exchange) *flight.EndedError
	// renew prepares a stream for another attempt, in the place of an API server that
	// it has lost: with the cluster, credential and rights of now. It returns why the
	// stream may not go on; nil: it may.
	renew(x *exchange) *flight.EndedError
	// unblock lets the end of the request reach a client that does not read its
	// answer, or does not send its body. release is called when the request is over.
	unblock(x *exchange) (release func())
	// record adds to a finished request what only one kind of listener reports.
	record(x *exchange, r *Record)

	// key is the identity that the balancer binds to an upstream.
	key(x *exchange) string
	// claim is the client's on the retry budget; nil: there is one client.
	claim() *balancer.Claim
	// outcome is what the circuit breaker of the upstream counts for a verdict.
	outcome(u *upstream.Upstream, v verdict) balancer.Outcome
	// failedLast reports whether there are other clients, and the latest failure at the
	// upstream was this one's.
	failedLast(u *upstream.Upstream) bool

	// credentials are those with which the cluster is called.
	credentials(x *exchange) Credentials
	// leaseAt returns the lease for an attempt at the upstream. A [misfitError]
	// sends the request to another one.
	leaseAt(ctx context.Context, x *exchange, u *upstream.Upstream) (*auth.Lease, error)
	// connections are those to the upstream that the exchange's lease may use.
	connections(x *exchange, u *upstream.Upstream) *upstream.Connections
	// base is the path that goes before the request's own at the upstream.
	base(x *exchange, u *upstream.Upstream) string
	// header fills the header that goes upstream, but for Audit-ID. It reports
	// whether the credential in it is the lease's, and not the client's own.
	header(x *exchange, h http.Header, scheme string) (injected bool)

	// noCredential answers when no credential can be sent.
	noCredential(x *exchange, err error) *failure
	// refusedCredential answers when the API server refuses the lease's credential
	// and there is no newer one; nil: the client gets the API server's own answer.
	refusedCredential(x *exchange) *failure
	// reads reports whether review or narrow reads the request's body, which is then kept
	// if it is small, even if its length is not known in advance.
	reads(x *exchange) bool
	// review answers, in the cluster's place, a question that only kuberelay can answer;
	// nil: the request goes to the cluster. The body has been read.
	review(x *exchange) *failure
	// narrow changes the cluster's answer to a question that both must answer. It is
	// called before anything of it is passed on.
	narrow(x *exchange)
	// speaks reports whether the protocol to which the API server switches is
	// acceptable.
	speaks(x *exchange, protocol string) bool
	// noUpgrade answers for an API server that neither switches protocols nor
	// refuses to.
	noUpgrade(x *exchange, code int)
	// redirect checks where an answer leads, and changes its Location in h. It is
	// false for an answer that must not be passed on.
	redirect(x *exchange, h http.Header) bool
}

// misfitError is why a credential is not sent to one upstream, while another may
// get it.
type misfitError struct{ error }

func (e misfitError) Unwrap() error { return e.error }

var (
	errGeneration = errors.New("the connection parameters have just changed")
	errInTheClear = errors.New("the API server is reached over plain HTTP")
)
