package oidcclient

import (
	"errors"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

// The results of [Cause]. They are part of the status API.
const (
	CauseURL         = "url"         // the error was marked by [WrongURL]
	CauseCertificate = "certificate" // the issuer's certificate does not verify
)

type wrongURLError struct{ error }

// WrongURL marks err as caused by a configured URL that is not the issuer's. The message is unchanged.
func WrongURL(err error) error { return wrongURLError{err} }

// Cause classifies a failed request to an issuer for the status API. It returns "" for other errors.
func Cause(err error) string {
	if errors.As(err, new(wrongURLError)) {
		return CauseURL
	}
	if neterr.IsCertificate(err) {
		return CauseCertificate
	}
	return ""
}

type rewordedError struct {
	text string
	err  error
}

func (e rewordedError) Error() string { return e.text }
func (e rewordedError) Unwrap() error { return e.err }

// Reworded returns err with another message, and the same [Cause].
func Reworded(err error, text string) error { return rewordedError{text, err} }
