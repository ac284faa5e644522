package auth

import (
	"errors"
	"time"
)

// hopeFor is how long the failures of a daemon's source count as passing.
const hopeFor = 30 * time.Second

// lastingError is a failure that a client cannot wait out. Listeners recognise it by its method,
// and send no Retry-After: kubectl would repeat each request ten times before it shows the error.
type lastingError struct {
	error
	advice string
}

func (e lastingError) Unwrap() error { return e.error }

// Advice says what has failed and what to do. It may be empty.
func (e lastingError) Advice() string { return e.advice }

// judged marks err as lasting if the fetches of s have been failing for too long.
func (k *keeper) judged(s *sourceState, err error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if s.failures > 0 && time.Since(s.failingSince) >= hopeFor && !errors.As(err, new(lastingError)) {
		return lastingError{error: err}
	}
	return err
}

// explain returns the error of a failed fetch as its callers get it. A person's plugin fails for
// kubectl just as well, until that person has done something.
func (k *keeper) explain(s *sourceState, err error, timedOut bool) error {
	switch {
	case k.rules.trusted && timedOut:
		return lastingError{error: err}
	case k.rules.trusted:
		return err
	}
	why := err.Error()
	if brief := interface{ Brief() string }(nil); errors.As(err, &brief) {
		why = brief.Brief()
	}
	if told := interface{ NamesCommand() }(nil); !errors.As(err, &told) {
		why += "; to see its output and log in, run: " + k.login()
	}
	return lastingError{err, s.Kind + " failed: " + why}
}
