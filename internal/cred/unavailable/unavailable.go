// Package unavailable classifies why a configured credential cannot be used. An error's text may have paths and
// names, so it is only for operators. Its [Reason] may be shown to anybody.
package unavailable

import "errors"

// Reason completes a sentence that begins with "the credential".
type Reason string

// The reasons.
const (
	Expired    Reason = "has expired"
	Unreadable Reason = "is missing, unreadable or invalid"
	NotFetched Reason = "could not be fetched"
	LoggedOut  Reason = "has no saved login"
)

type reasonError struct {
	error
	reason Reason
}

func (e reasonError) Unwrap() error { return e.error }

// Wrap returns err with this reason, which overrides any that err has. The text stays the same.
func (r Reason) Wrap(err error) error { return reasonError{err, r} }

// ReasonOf returns the reason of err, or [NotFetched] if it has none.
func ReasonOf(err error) Reason {
	if e, ok := errors.AsType[reasonError](err); ok {
		return e.reason
	}
	return NotFetched
}

// FileError is a problem with the files of a credential whose entry in the configuration is valid.
type FileError struct {
	Credential string
	Err        error
}

func (e *FileError) Error() string { return e.Err.Error() }
func (e *FileError) Unwrap() error { return e.Err }

// PartError is a problem with the files of a cluster, an issuer or the webhook. It prevents a start, but a running
// daemon survives it.
type PartError struct {
	Part  string // such as "cluster prod"
	Entry any    // a config.Cluster, an identify.IssuerConfig or a webhook.Config
	Err   error
}

func (e *PartError) Error() string { return e.Err.Error() }
func (e *PartError) Unwrap() error { return e.Err }
