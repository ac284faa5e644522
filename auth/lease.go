package auth

import (
	"crypto/tls"
	"fmt"
	"io"
	"time"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

// Lease is one generation of a credential. It is immutable, and prints nothing of the
// credential.
type Lease struct {
	// header is a func to hide the credential from fmt. If it were a pointer, fmt could follow it
	// while it prints an enclosing struct with an unsuitable verb.
	header             func() *header.Credential
	identity           source.Identity
	generation         uint64
	endpointGeneration uint64
	validity           source.Validity
	certificate        *tls.Certificate // nil: none
	tlsIdentity        TLSIdentity
	bound              source.Bound
}

// TLSIdentity identifies the client certificate of connections: it is the digest of a
// certificate chain, and zero for connections without one. Requests on a connection are
// made as its certificate's user, so connections with different identities are never
// shared.
type TLSIdentity struct{ digest source.Identity }

// IsZero reports whether there is no certificate.
func (t TLSIdentity) IsZero() bool { return t == TLSIdentity{} }

// identifyTLS returns the identity of connections with c.
func identifyTLS(c *tls.Certificate) TLSIdentity {
	if c == nil {
		return TLSIdentity{}
	}
	return TLSIdentity{source.Identify("certificate", source.CertificateDER(c))}
}

// noCredential is what a nil lease carries.
var noCredential header.Credential

// Header returns the part of the credential that goes into request headers. It is empty for a nil
// lease.
func (l *Lease) Header() *header.Credential {
	if l == nil || l.header == nil {
		return &noCredential
	}
	return l.header()
}

// Authorization returns the whole value of the Authorization header, empty if the user has
// none (client certificate, anonymous).
func (l *Lease) Authorization() secret.String { return l.Header().Authorization() }

// As returns the user to impersonate (--as and related flags), or nil if there is none. Keys of
// extras are in lower case, as the API server reads them.
func (l *Lease) As() *header.As { return l.Header().As() }

// Generation numbers the leases of a credential. Each new lease has a higher one.
func (l *Lease) Generation() uint64 { return l.generation }

// EndpointGeneration is the [Endpoint.Generation] that this lease belongs to. It must not be
// used on connections of another generation: after the kubeconfig was switched to another
// cluster, that would send one cluster's credential to the other. Get a new lease instead.
func (l *Lease) EndpointGeneration() uint64 { return l.endpointGeneration }

// Certificate is the client certificate of connections for this lease; nil: none. It is
// shared and must not be changed.
func (l *Lease) Certificate() *tls.Certificate { return l.certificate }

// TLSIdentity identifies the connections on which this lease may be used.
func (l *Lease) TLSIdentity() TLSIdentity { return l.tlsIdentity }

// Confidential reports whether a part of the lease must not be sent in clear text. A request to an
// http:// server would lack that part, and be anonymous.
func (l *Lease) Confidential() bool { return l.Header().Confidential() }

// Bound returns the only cluster for which the lease was obtained, if there is one.
func (l *Lease) Bound() source.Bound { return l.bound }

// Expiry is when the credential expires; zero: unknown.
func (l *Lease) Expiry() time.Time { return l.validity.Expiry }

// same reports whether both have the same credential.
func (l *Lease) same(other *Lease) bool {
	return l != nil && other != nil && l.identity == other.identity
}

// String names the generation and hides the rest.
func (l *Lease) String() string {
	if l == nil {
		return "lease(none)"
	}
	return fmt.Sprintf("lease(generation %d)", l.generation)
}

// Format prints [Lease.String] for every verb.
func (l *Lease) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, l.String()) }

// MarshalText returns [Lease.String].
func (l *Lease) MarshalText() ([]byte, error) { return []byte(l.String()), nil }
