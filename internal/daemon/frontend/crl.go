package frontend

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/cred/crl"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// revocations are one reading of the file of revocation lists.
type revocations struct {
	lists   *crl.Lists
	by      authority // the authority that has issued the lists
	seen    filestate.State
	failure error // why the current file cannot be used; nil if it is in use
}

// readRevocations reads the file, which must not have older lists than those in force (nil:
// there are none). The file is read apart from the certificates, so that an error in one does
// not hold up the other.
func (c *Certificates) readRevocations(inForce *crl.Lists) *revocations {
	of := c.current.Load()
	r := &revocations{by: of.authority, seen: filestate.Look([]string{c.files.ClientCRLFile})}
	if r.lists, r.failure = crl.Read(c.files.ClientCRLFile, of.issuers); r.failure != nil {
		return r
	}
	if err := r.lists.After(inForce); err != nil {
		r.failure = fmt.Errorf("%s: %w", c.files.ClientCRLFile, err)
	}
	return r
}

// settled reports whether reading the unchanged file again would give the same result: the result
// came from its content, not from its permissions. To parse a large file every second would cost a
// good part of a core.
func (r *revocations) settled() bool {
	_, untrusted := errors.AsType[*fileperm.Error](r.failure)
	_, unread := errors.AsType[*fs.PathError](r.failure)
	return !untrusted && !unread
}

// refreshRevocations reads the revocation lists again if they or their authorities have
// changed. If the file cannot be used, the previous lists stay in force; once they expire,
// their authorities' certificates are refused.
func (l *Listener) refreshRevocations(s *Service) {
	c := s.Certificates
	old := c.revoked.Load()
	if old == nil {
		return
	}
	look := filestate.Look([]string{c.files.ClientCRLFile})
	if old.settled() && old.by == c.authority() && old.seen.Unchanged(&look) {
		return
	}
	next := c.readRevocations(old.lists)
	if next.failure != nil {
		next.lists = old.lists
	}
	c.revoked.Store(next)
	l.revocations.Store(next.lists)
	fields := []zap.Field{zap.String("listener", s.Config.Name), zap.Int("revoked", next.lists.Revoked()), zap.Time("expires", next.lists.Expires())}
	switch {
	case next.failure == nil && (old.failure != nil || !next.lists.Equal(old.lists)):
		l.log.Info("reloaded the revocation lists of clients' certificates", fields...)
	case next.failure != nil && (old.failure == nil || next.failure.Error() != old.failure.Error()):
		l.log.Error("cannot use the new revocation lists of clients' certificates; keeping the previous ones", append(fields, zap.Error(next.failure))...)
	}
}

// revocations are the revocation lists in force; nil: there are none.
func (c *Certificates) revocations() *crl.Lists {
	if c != nil {
		if revoked := c.revoked.Load(); revoked != nil {
			return revoked.lists
		}
	}
	return nil
}

// RevocationsExpire is when the first revocation list in force expires; the zero time: there
// are none.
func (l *Listener) RevocationsExpire() time.Time {
	if lists := l.revocations.Load(); lists != nil {
		return lists.Expires()
	}
	return time.Time{}
}
