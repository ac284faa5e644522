package message

import "fmt"

// FieldError is a problem with one field of a configuration. Package config uses Field to find the
// line in the file.
type FieldError struct {
	Field string // the path within the validated section, such as "retry.budget" or "recipients[0]"
	Err   error
}

// FieldErrorf returns a [*FieldError] whose Err is formatted as by [fmt.Errorf].
func FieldErrorf(field, format string, args ...any) error {
	return &FieldError{Field: field, Err: fmt.Errorf(format, args...)}
}

// Error returns "FIELD: ERROR".
func (e *FieldError) Error() string { return e.Field + ": " + e.Err.Error() }

// Unwrap returns Err.
func (e *FieldError) Unwrap() error { return e.Err }
