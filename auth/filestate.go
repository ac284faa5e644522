package auth

import (
	"errors"
	"io/fs"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// fileGrace is how long a credential is used after its files are missing or cannot be read. client-go has no
// limit.
//
// For the user of a cluster's own kubeconfig, the limit applies only to a token file. For a [Credential], it
// applies to all files.
const fileGrace = 60 * time.Second

// fileState is the state of a credential's files, which decides how long their last good content is used.
type fileState int

const (
	// filesGood means that the last load succeeded.
	filesGood fileState = iota
	// filesBroken means that the last load failed, for example because a file is malformed or has unsafe
	// permissions. That sets no limit on the use of the last credential.
	filesBroken
	// filesMissing means that a file with the credential was deleted, emptied or made unreadable, or that a
	// token file holds no token. The last credential is used for [fileGrace]. Only a good read ends this
	// state: a broken file in place of the missing one must not bring the credential back.
	filesMissing
)

// bounded shortens v where the keeper's rules or missing files require it. The caller holds mu.
func (k *keeper) bounded(v source.Validity, expiry time.Time) source.Validity {
	v.Expiry = expiry // the certificate may end before the token
	if k.rules.failClosed || k.state == filesMissing {
		v.Until = source.Earliest(v.Until, expiry)
	}
	if k.state == filesMissing {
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

// markBroken records a failed load. The caller holds reloading.
func (k *keeper) markBroken() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.state == filesGood {
		k.state = filesBroken
		k.takeSnapshot()
	}
}

// keepLast handles a failed load. The current credential stays in use, but only for [fileGrace] if its
// file is missing.
func (k *keeper) keepLast(err error, current *filestate.State) {
	withheld, isWithheld := errors.AsType[withheldError](err)
	if reason := reloadProblem(err); !isWithheld && reason != k.trouble {
		k.trouble = reason
		k.log.Warn("cannot read the "+k.subject+" again; "+k.fateOfLast(), zap.String("reason", reason))
		k.refreshed("error")
	}
	k.mu.Lock()
	s := k.loaded.source
	k.mu.Unlock()
	if isWithheld && withheld.Withholds(s.TokenFile) {
		k.withheld = true // only a good load shows that the file has this cluster's token again
	}
	if k.withheld {
		return
	}
	next := k.state
	_, emptied := k.seen.Emptied(current) // err may be about another of the files
	if k.rules.failClosed && (emptied || isMissingFile(err)) {
		next = filesMissing
	}
	var rotated *source.Credential
	if s.TokenFile != "" {
		rotated, next = k.checkTokenFile(s, next)
	}
	if rotated == nil && next == k.state {
		return
	}
	k.publish(func() {
		if rotated != nil {
			s.credential = rotated
		}
		if next == filesMissing && k.state != filesMissing {
			k.missingSince = time.Now().Round(0)
		}
		k.state = next
	})
}

// fateOfLast says, for the log, whether [fileGrace] still allows the last credential. The caller holds reloading.
func (k *keeper) fateOfLast() string {
	if k.state == filesMissing && time.Since(k.missingSince) >= fileGrace {
		return "the credential stays unavailable"
	}
	return "still using the last one"
}

// checkTokenFile reads the token file after a failed load, because the token may rotate while its kubeconfig is
// broken. It returns the token if that has changed, and the state that follows the given one.
func (k *keeper) checkTokenFile(s *sourceState, state fileState) (*source.Credential, fileState) {
	token, err := k.readToken(s.TokenFile)
	if errors.As(err, new(*fileperm.Error)) {
		return nil, state
	}
	if err != nil {
		return nil, filesMissing
	}
	if !k.rules.failClosed { // no other file can have counted as missing
		state = filesBroken
	}
	if token.Authorization.Equal(s.credential.Authorization) {
		return nil, state
	}
	return token, state
}

// isMissingFile reports whether err is about a file that is missing, not readable or empty, and
// not about an invalid one.
func isMissingFile(err error) bool {
	path := (*fs.PathError)(nil)
	return errors.As(err, &path) || errors.Is(err, source.ErrEmptyFile) || errors.Is(err, source.ErrEmptyToken)
}
