package header

import (
	"fmt"
	"io"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

// Credential is the part of a credential that goes into request headers. It is immutable, is shared
// by all requests, and prints as redacted.
type Credential struct {
	authorization []string // one value, or nil: there is no such header
	plainHTTP     bool
	certificate   bool
	impersonation impersonation
}

// Parts are what a [Credential] is made of.
type Parts struct {
	// Authorization is the whole value of the header; empty: there is none.
	Authorization secret.String
	// PlainHTTP allows Authorization to be sent to an http:// server.
	PlainHTTP bool
	// Certificate says that connections present a client certificate.
	Certificate bool
	// As is the user to impersonate, or nil for the credential's own user.
	As *As
}

// New returns p as a credential.
func New(p Parts) *Credential {
	c := &Credential{plainHTTP: p.PlainHTTP, certificate: p.Certificate}
	if !p.Authorization.IsEmpty() {
		c.authorization = []string{p.Authorization.Reveal()}
	}
	if p.As != nil {
		c.impersonation = p.As.headers
	}
	return c
}

// Authorization returns the whole value of the header, or the empty secret.
func (c *Credential) Authorization() secret.String {
	if len(c.authorization) == 0 {
		return secret.String{}
	}
	return secret.New(c.authorization[0])
}

// As returns the user to impersonate, or nil if there is none. Keys of extras are in lower case, as
// the API server reads them.
func (c *Credential) As() *As { return c.impersonation.as() }

// Confidential reports whether a part of the credential must not be sent in clear text. A request
// to an http:// server would lack that part, and be anonymous.
func (c *Credential) Confidential() bool {
	headerNeedsTLS := len(c.authorization) > 0 && !c.plainHTTP
	return c.certificate || headerNeedsTLS
}

// Format prints nothing of c, for every verb.
func (c *Credential) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, secret.Redacted) }
