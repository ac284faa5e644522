package auth

import (
	"errors"
	"io/fs"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// fileGrace is how long a credential is used after its files are missing or cannot be read.
// client-go has no limit.
const fileGrace = 60 * time.Second

// bounded shortens v where the keeper's rules or missing files require it. The caller holds mu.
func (k *keeper) bounded(v source.Validity, expiry time.Time) source.Validity {
	v.Expiry = expiry // the certificate may end before the token
	if k.rules.failClosed || !k.missingSince.IsZero() {
		v.Until = source.Earliest(v.Until, expiry)
	}
	if !k.missingSince.IsZero() {
		v.Until = source.Earliest(v.Until, k.missingSince.Add(fileGrace))
	}
	return v
}

// withheldError is returned by a load that could read the files, but refuses to have them used. The
// load has reported the reason itself, and is repeated at every poll.
type withheldError interface {
	error
	// Withholds reports whether a token file must not be read again either.
	Withholds(tokenFile string) bool
}

// keepLast handles a failed load. The current state stays in use, but only for [fileGrace] if the
// credential's file is missing.
func (k *keeper) keepLast(err error) {
	withheld, isWithheld := errors.AsType[withheldError](err)
	if reason := reloadProblem(err); !isWithheld && reason != k.trouble {
		k.trouble = reason
		k.log.Warn("cannot read the "+k.subject+" again; still using the last one", zap.String("reason", reason))
		k.refreshed("error")
	}
	k.mu.Lock()
	s := k.loaded.source
	missingSince := k.missingSince
	k.mu.Unlock()
	if isWithheld && withheld.Withholds(s.TokenFile) {
		return
	}
	gone := k.rules.failClosed && isMissingFile(err)
	var token *source.Credential
	if s.TokenFile != "" {
		// The kubeconfig may be what is broken, and the token may rotate meanwhile.
		if token, err = k.readToken(s.TokenFile); errors.As(err, new(*fileperm.Error)) {
			token = nil // keep the last token
		} else if err != nil {
			gone = true
		} else if token.Authorization.Equal(s.credential.Authorization) {
			token = nil
		}
	}
	wasGone := !missingSince.IsZero()
	if token == nil && gone == wasGone {
		return
	}
	k.publish(func() {
		if token != nil {
			s.credential = token
		}
		switch {
		case !gone:
			k.missingSince = time.Time{}
		case missingSince.IsZero():
			k.missingSince = time.Now().Round(0)
		}
	})
}

// isMissingFile reports whether err is about a file that is missing, not readable or empty, and
// not about an invalid one.
func isMissingFile(err error) bool {
	path := (*fs.PathError)(nil)
	return errors.As(err, &path) || errors.Is(err, source.ErrEmptyFile) || errors.Is(err, source.ErrEmptyToken)
}
