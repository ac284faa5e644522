package frontend

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/cred/crl"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// revocations is the result of loading the CRL file once.
type revocations struct {
	lists   *crl.Lists
	by      caDigest // the CAs that have issued the lists
	seen    filestate.State
	failure error // why the current file cannot be used; nil if it is in use
}

// readRevocations reads the CRL file, and rejects lists that are older than inForce, which may be nil. The
// file is read separately from the certificates, so that an error in either does not block the other.
func (c *Certificates) readRevocations(inForce *crl.Lists) *revocations {
	of := c.current.Load()
	r := &revocations{by: of.caDigest, seen: filestate.Look([]string{c.files.ClientCRLFile})}
	if r.lists, r.failure = crl.Read(c.files.ClientCRLFile, of.issuers); r.failure != nil {
		return r
	}
	if err := r.lists.After(inForce); err != nil {
		r.failure = fmt.Errorf("%s: %w", c.files.ClientCRLFile, err)
	}
	return r
}

// cacheable reports whether reading the unchanged file again would give the same result, which is not so
// after a permission or I/O error. Parsing a large file every second would use much of a CPU core.
func (r *revocations) cacheable() bool {
	_, untrusted := errors.AsType[*fileperm.Error](r.failure)
	_, unread := errors.AsType[*fs.PathError](r.failure)
	return !untrusted && !unread
}

// refreshRevocations reads the revocation lists again if they or their CAs have changed. If the file cannot be
// used, the previous lists stay in force; once they expire, all certificates of those CAs are refused.
func (l *Listener) refreshRevocations(s *Service) {
	c := s.Certificates
	old := c.revoked.Load()
	if old == nil {
		return
	}
	look := filestate.Look([]string{c.files.ClientCRLFile})
	if old.cacheable() && old.by == c.caDigest() && old.seen.Unchanged(&look) {
		return
	}
	next := c.readRevocations(old.lists)
	if next.failure != nil {
		next.lists = old.lists
	}
	c.revoked.Store(next)
	l.revocations.Store(next.lists)
	fields := []zap.Field{
		zap.String("listener", s.Config.Name), zap.Int("revoked", next.lists.Revoked()),
		zap.Time("expires", next.lists.Expires()),
	}
	switch {
	case next.failure == nil && (old.failure != nil || !next.lists.Equal(old.lists)):
		l.log.Info("reloaded the revocation lists of clients' certificates", fields...)
	case next.failure != nil && (old.failure == nil || next.failure.Error() != old.failure.Error()):
		l.log.Error("cannot use the new revocation lists of clients' certificates; keeping the previous ones",
			append(fields, zap.Error(next.failure))...)
	}
}

// revocations returns the current revocation lists, or nil.
func (c *Certificates) revocations() *crl.Lists {
	if c != nil {
		if revoked := c.revoked.Load(); revoked != nil {
			return revoked.lists
		}
	}
	return nil
}

// RevocationsExpire returns the earliest expiry of the current revocation lists, or the zero time if there
// are none.
func (l *Listener) RevocationsExpire() time.Time {
	if lists := l.revocations.Load(); lists != nil {
		return lists.Expires()
	}
	return time.Time{}
}

// ClientTrust returns the CAs and revocation lists with which client certificates are verified now.
func (l *Listener) ClientTrust() (authorities []*x509.Certificate, lists []*crl.List) {
	c := l.service.Load().Certificates
	if c == nil {
		return nil, nil
	}
	if current := c.revocations(); current != nil {
		lists = current.All
	}
	return c.current.Load().issuers, lists
}
