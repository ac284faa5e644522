package auth

// This file has the released names for what is declared elsewhere. Only other programs use them.

import (
	"net/http"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

// Answer is an API server's response to a TokenRequest.
//
// Deprecated: Use [source.Answer].
type Answer = source.Answer

// Bound names the cluster that has issued a token.
//
// Deprecated: Use [source.Bound].
type Bound = source.Bound

// As is an impersonated user.
//
// Deprecated: Use [header.As].
type As = header.As

// ImpersonationError refuses an impersonation that a client has asked for.
//
// Deprecated: Use [header.ImpersonationError].
type ImpersonationError = header.ImpersonationError

// RebuildOptions are the options of [Rebuild].
//
// Deprecated: Use [header.Options].
type RebuildOptions = header.Options

// SharedOptions are the options of [RebuildShared].
//
// Deprecated: Use [header.SharedOptions].
type SharedOptions = header.SharedOptions

// Secret is a string that prints as [redacted].
//
// Deprecated: Call the methods of the result of [Lease.Authorization] without naming its type.
type Secret = secret.String

// NewSecret wraps s.
//
// Deprecated: Only [header.Parts] takes a secret; use [CallerLease] for a bearer token.
func NewSecret(s string) Secret { return secret.New(s) }

// NewAs returns the user that c impersonates; nil if there is none.
//
// Deprecated: Use [Impersonation.As].
func NewAs(c Impersonation) (*As, error) { return c.As() }

// Rebuild fills dst with the upstream headers of a request to a single listener.
//
// Deprecated: Use [header.Rebuild] with [Lease.Header].
func Rebuild(dst, in http.Header, l *Lease, o RebuildOptions) (injected bool) {
	return header.Rebuild(dst, in, l.Header(), o)
}

// RebuildShared fills dst with the upstream headers of a request to a shared listener.
//
// Deprecated: Use [header.RebuildShared] with [Lease.Header].
func RebuildShared(dst, in http.Header, l *Lease, o SharedOptions) {
	header.RebuildShared(dst, in, l.Header(), o)
}

// Resolve returns the user to impersonate for a request with the given headers.
//
// Deprecated: Use [header.Allowed.Resolve].
func (allowed *AllowedImpersonation) Resolve(own *As, in http.Header) (*As, error) {
	return (*header.Allowed)(allowed).Resolve(own, in)
}

// Allows reports whether a client whose grant impersonates own may ask for as.
//
// Deprecated: Use [header.Allowed.Allows].
func (allowed *AllowedImpersonation) Allows(own, as *As) bool {
	return (*header.Allowed)(allowed).Allows(own, as)
}
