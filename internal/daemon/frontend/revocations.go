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
	by      authority // whose lists they are
	seen    filestate.State
	trouble error // why the file of now cannot be used; nil if it is in use
}

// readRevocations reads the file, which must not have older lists than those in force (nil:
// there are none). It is kept apart from the certificates: neither waits for the other to be
// corrected.
func (c *Certificates) readRevocations(inForce *crl.Lists) *revocations {
	of := c.current.Load()
	r := &revocations{by: of.authority, seen: filestate.Look([]string{c.files.ClientCRLFile})}
	if r.lists, r.trouble = crl.Read(c.files.ClientCRLFile, of.issuers); r.trouble != nil {
		return r
	}
	if err := r.lists.After(inForce); err != nil {
		r.trouble = fmt.Errorf("%s: %w", c.files.ClientCRLFile, err)
	}
	return r
}

// settled reports whether the same file would be judged in the same way again: its content was,
// and not its owner or whether it can be read. To parse a large file every second would cost a
// good part of a core.
func (r *revocations) settled() bool {
	_, untrusted := errors.AsType[*fileperm.Error](r.trouble)
	_, unread := errors.AsType[*fs.PathError](r.trouble)
	return !untrusted && !unread
}

// refreshRevocations reads the revocation lists again if they or their authorities have
// changed. If the file cannot be used, the lists before it stay in force; once they expire,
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
	if next.trouble != nil {
		next.lists = old.lists
	}
	c.revoked.Store(next)
	l.revocations.Store(next.lists)
	fields := []zap.Field{zap.String("listener", s.Config.Name), zap.Int("revoked", next.lists.Revoked()), zap.Time("expires", next.lists.Expires())}
	switch {
	case next.trouble == nil && (old.trouble != nil || !next.lists.Equal(old.lists)):
		l.log.Info("reloaded the revocation lists of clients' certificates", fields...)
	case next.trouble != nil && (old.trouble == nil || next.trouble.Error() != old.trouble.Error()):
		l.log.Error("cannot use the new revocation lists of clients' certificates; keeping the previous ones", append(fields, zap.Error(next.trouble))...)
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
