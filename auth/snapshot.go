package auth

import (
	"errors"
	"fmt"
	"time"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
)

// snapshot is an immutable copy of a keeper's state. /readyz and the metrics read it, and must wait for no lock.
type snapshot struct {
	source       *sourceState // only its Kind may be read
	lease        *Lease
	as           *header.As
	expiry       time.Time
	fromFile     bool
	state        fileState
	missingSince time.Time
	unusable     error
	fetchErr     error
}

// takeSnapshot must follow every change of what a [snapshot] has. mu is held.
func (k *keeper) takeSnapshot() {
	s := k.loaded.source
	k.snapshot.Store(&snapshot{
		source: s, lease: k.lease.Load(), as: k.loaded.as, expiry: k.expiry, fromFile: s.Fetch == nil,
		state: k.state, missingSince: k.missingSince, unusable: s.unusable, fetchErr: s.err,
	})
}

// cannotFetch returns why only a change of the files can provide a new credential. It returns nil if a fetch can.
func (s *snapshot) cannotFetch(now time.Time) error {
	missing := s.state == filesMissing
	graceOver := !now.Before(s.missingSince.Add(fileGrace))
	switch {
	case s.unusable != nil:
		return s.unusable
	case missing && (s.fromFile || graceOver):
		err := errors.New("its file is unusable, and the last content is no longer used: restore the file")
		return permanentError{error: unavailable.Unreadable.Wrap(err)}
	case s.fromFile:
		err := fmt.Errorf("expired at %s: replace it", s.expiry.UTC().Format(time.RFC3339))
		return permanentError{error: unavailable.Expired.Wrap(err)}
	}
	return nil
}
