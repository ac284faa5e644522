package oidcclient

import "errors"

// CauseURL is the [Cause] of an error that was marked by [WrongURL].
const CauseURL = "url"

type wrongURLError struct{ error }

// WrongURL marks err as caused by a configured URL that is not the issuer's. The message is unchanged.
func WrongURL(err error) error { return wrongURLError{err} }

// Cause classifies a failed request to an issuer for the status API. It returns [CauseURL] or "".
func Cause(err error) string {
	if errors.As(err, new(wrongURLError)) {
		return CauseURL
	}
	return ""
}
