package message

import "errors"

// SplitErrors returns the errors that were joined by [errors.Join], at any depth and
// in order. An error with a text of its own, such as one from fmt.Errorf with
// several %w, is not split. A nil error has none.
func SplitErrors(err error) []error {
	if err == nil {
		return nil
	}
	list, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return []error{err}
	}
	parts := list.Unwrap()
	if again := errors.Join(parts...); again == nil || again.Error() != err.Error() {
		return []error{err}
	}
	var all []error
	for _, part := range parts {
		all = append(all, SplitErrors(part)...)
	}
	return all
}
