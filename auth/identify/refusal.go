package identify

import (
	"cmp"
	"errors"
	"fmt"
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

	// Message tells the client what is wrong and what to do. It contains nothing secret,
	// and no client's name.
	Message string

	// Err is the underlying cause, often nil. It is for the log, not for the client, and
	// quotes no credential.
	Err error
}

// Write a Message as "PROBLEM; ADVICE". Refusal is released without a field for the advice, so kuberelay doctor
// splits the text there, and drops "ask an administrator to ". It prefers a log line that begins with the
// credential's name. TestARefusalIsSplitIntoProblemAndAdvice in package doctor pins both sides.

// Error returns the message.
func (r *Refusal) Error() string { return r.Message }

// Unwrap returns the underlying cause.
func (r *Refusal) Unwrap() error { return r.Err }

func refuse(reason, message string) *Refusal { return &Refusal{Reason: reason, Message: message} }

// withLogLine sets Err to a line for the log. The line says what was refused, followed by the cause, or
// by the message if there is no cause.
func (r *Refusal) withLogLine(what string) *Refusal {
	r.Err = fmt.Errorf("%s: %w", what, cmp.Or(r.Err, errors.New(r.Message)))
	return r
}
