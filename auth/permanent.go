package auth

import (
	"errors"
	"time"
)

// transientPeriod is how long the failures of a daemon's source count as transient.
const transientPeriod = 30 * time.Second

// permanentError is a failure that retrying will not fix. Listeners recognise it by its Advice method, and
// send no Retry-After: kubectl would repeat each request ten times before it shows the error.
type permanentError struct {
	error
	advice string
}

func (e permanentError) Unwrap() error { return e.error }

// Advice says what has failed and what to do. It may be empty.
func (e permanentError) Advice() string { return e.advice }

// markPermanent marks err as permanent if the fetches of s have been failing for too long.
func (k *keeper) markPermanent(s *sourceState, err error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if s.failures > 0 && time.Since(s.failingSince) >= transientPeriod && !errors.As(err, new(permanentError)) {
		return permanentError{error: err}
	}
	return err
}

// explain returns the error that callers get for a failed fetch. A failure of a person's own plugin is
// permanent at once: it would fail for kubectl too, until the person acts.
func (k *keeper) explain(s *sourceState, err error, timedOut bool) error {
	switch {
	case k.rules.trusted && timedOut:
		return permanentError{error: err}
	case k.rules.trusted:
		return err
	}
	why := err.Error()
	if brief := interface{ Brief() string }(nil); errors.As(err, &brief) {
		why = brief.Brief()
	}
	if ended := interface{ NeedsLogin() }(nil); errors.As(err, &ended) {
		why += ": " + k.howToLogIn()
	} else if told := interface{ NamesCommand() }(nil); !errors.As(err, &told) {
		why += "; to see its output and log in, run: " + k.login()
	}
	return permanentError{err, s.Kind + " failed: " + why}
}
