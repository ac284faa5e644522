package identify

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// The reasons of a [Refusal]. The client finds them among the causes in the response's Status.
const (
	// ReasonNothingPresented: nothing was presented, and the peer is not one whose
	// user ID could be known.
	ReasonNothingPresented = "no_credential"
	// ReasonUIDUnknown: the peer's user ID was needed and is not known.
	ReasonUIDUnknown = "uid_unknown"
	// ReasonUIDMismatch: a minted token came from another user than it is for.
	ReasonUIDMismatch = "uid_mismatch"
	// ReasonMalformed: the credential does not have the form of a bearer token.
	ReasonMalformed = "malformed_credential"
	// ReasonMethodNotAccepted: the listener does not accept this kind of credential.
	ReasonMethodNotAccepted = "method_not_accepted"
	// ReasonInvalidToken: the token is unknown, or its signature or claims are invalid.
	ReasonInvalidToken = "invalid_token"
	// ReasonInvalidCertificate: the client certificate was not verified.
	ReasonInvalidCertificate = "invalid_certificate"
	// ReasonRevoked: the client certificate was revoked by its CA.
	ReasonRevoked = "revoked_certificate"
	// ReasonUnknownStatus: it is not known whether the client certificate was revoked.
	ReasonUnknownStatus = "unknown_certificate_status"
	// ReasonExpired: the token or certificate has expired, or is not valid yet.
	ReasonExpired = "expired"
	// ReasonUnknownClient: the credential is valid but belongs to no client.
	ReasonUnknownClient = "unknown_client"
	// ReasonConflict: the credential belongs to more than one client.
	ReasonConflict = "conflict"
	// ReasonIssuerUnavailable: the keys of a token's issuer cannot be fetched.
	ReasonIssuerUnavailable = "issuer_unavailable"
)

// Refusal is returned if authentication fails. The response is 401 whatever the reason: the API server
// also responds 401 if it cannot reach an issuer.
type Refusal struct {
	// Reason is one of the Reason constants.
	Reason string

	// Problem and Advice tell the client what is wrong and what to do. They contain nothing secret,
	// and no client's name.
	message.AdviceError

	// Detail is the problem as an operator should see it: with the ID token's name, and with the cause if
	// there is one. It is empty unless a verified ID token was refused.
	Detail string

	// Err is the underlying cause, often nil. It is for the log, not for the client, and
	// quotes no credential.
	Err error
}

// Unwrap returns the underlying cause.
func (r *Refusal) Unwrap() error { return r.Err }

func refuse(reason, problem, advice string) *Refusal {
	return &Refusal{Reason: reason, Problem: problem, Advice: advice}
}

// withLogLine sets Err to a line for the log. The line says what was refused, followed by the cause, or
// by the message if there is no cause.
func (r *Refusal) withLogLine(what string) *Refusal {
	r.Err = fmt.Errorf("%s: %w", what, cmp.Or(r.Err, errors.New(r.Error())))
	return r
}
