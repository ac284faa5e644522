package frontend

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/crl"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// Certificates are a listener's serving certificate and client CAs. They are reloaded when their files change.
type Certificates struct {
	files   config.ListenerTLS
	current atomic.Pointer[tlsState]
	revoked atomic.Pointer[revocations] // nil without a clientCRLFile
}

// caDigest is a digest of the CA certificates that client certificates are verified with; zero means that clients
// are not asked for certificates.
type caDigest [sha256.Size]byte

// tlsState is the result of loading the certificate files once.
type tlsState struct {
	config   *tls.Config
	caDigest caDigest
	issuers  []*x509.Certificate // the client CAs
	bundle   *pemcert.Bundle     // of issuers; while it is kept, other listeners share it
	expires  expiry.Dates        // of the listener's chain
	seen     filestate.State
	failure  string // why the current files cannot be used; "" if they are in use
}

// openCertificates reads the files. inForce are the listener's current revocation lists, or nil.
func openCertificates(files config.ListenerTLS, inForce *crl.Lists) (*Certificates, error) {
	c := &Certificates{files: files}
	state, err := c.read()
	if err != nil {
		return nil, err
	}
	c.current.Store(state)
	if files.ClientCRLFile == "" {
		return c, nil
	}
	revoked := c.readRevocations(inForce)
	if revoked.failure != nil {
		return nil, revoked.failure
	}
	c.revoked.Store(revoked)
	return c, nil
}

func (c *Certificates) caDigest() caDigest { return c.current.Load().caDigest }

// state returns the current TLS state, or nil if c is nil.
func (c *Certificates) state() *tlsState {
	if c == nil {
		return nil
	}
	return c.current.Load()
}

// paths are the configured files.
func (c *Certificates) paths() []string {
	paths := []string{c.files.CertFile, c.files.KeyFile}
	if c.files.ClientCAFile != "" {
		paths = append(paths, c.files.ClientCAFile)
	}
	return paths
}

// checkFileModes returns an error if other users can write the files or read the key.
func (c *Certificates) checkFileModes() error {
	err := errors.Join(fileperm.ReadablePublic(c.files.CertFile), fileperm.ReadableSecret(c.files.KeyFile))
	if c.files.ClientCAFile != "" {
		err = errors.Join(err, fileperm.ReadablePublic(c.files.ClientCAFile))
	}
	return err
}

func (c *Certificates) read() (*tlsState, error) {
	s := &tlsState{seen: filestate.Look(c.paths())}
	if err := c.checkFileModes(); err != nil {
		return nil, err
	}
	pair, err := textfile.KeyPair(c.files.CertFile, c.files.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("certificate %s with key %s: %w", c.files.CertFile, c.files.KeyFile, err)
	}
	s.expires = expiry.Chain(pair.Certificate)
	s.config = &tls.Config{
		MinVersion:   tls.VersionTLS12,
		Certificates: []tls.Certificate{pair},
		NextProtos:   []string{"http/1.1"},
		// A resumed session would carry a client's certificate past a change of the client CA (CVE-2025-68121).
		SessionTicketsDisabled: true,
	}
	if c.files.ClientCAFile == "" {
		return s, nil
	}
	pem, err := textfile.Read(c.files.ClientCAFile)
	if err != nil {
		return nil, err
	}
	cas := pemcert.ParseBundle(pem)
	if cas == nil {
		return nil, cmp.Or(textfile.CheckPEM("client CA file "+c.files.ClientCAFile, pem),
			fmt.Errorf("client CA file %s: contains no PEM certificate", c.files.ClientCAFile))
	}
	s.config.ClientAuth = tls.RequestClientCert // see [tlsState.verify]
	s.caDigest = sha256.Sum256(pem)
	s.config.ClientCAs = cas.Pool
	s.issuers = cas.Certificates
	s.bundle = cas
	return s, nil
}

// refresh reloads the files if they have changed. changed reports whether the client CAs have changed.
func (c *Certificates) refresh() (changed bool, err error) {
	old := c.current.Load()
	look := filestate.Look(c.paths())
	if old.failure == "" && old.seen.Unchanged(&look) { // a file that was moved away may come back unchanged
		return false, nil
	}
	next, err := c.read()
	if err != nil {
		kept := *old
		kept.failure = err.Error()
		c.current.Store(&kept)
		if kept.failure == old.failure {
			return false, nil
		}
		return false, err
	}
	if next.same(old) {
		next.config = old.config // the files were rewritten with the same content
	}
	c.current.Store(next)
	return next.caDigest != old.caDigest, nil
}

// same reports whether the files had the same content.
func (s *tlsState) same(other *tlsState) bool {
	mine := &s.config.Certificates[0]
	theirs := &other.config.Certificates[0]
	return s.caDigest == other.caDigest && slices.EqualFunc(mine.Certificate, theirs.Certificate, bytes.Equal)
}

// newer reports whether s has different certificates from before, or has recovered from a failure to load them.
func (s *tlsState) newer(before *tlsState) bool {
	return s.failure == "" && (s.config != before.config || before.failure != "")
}

// RefreshCertificates reloads the certificates if their files have changed, and ends
// the requests of clients whose certificates no longer verify.
func (l *Listener) RefreshCertificates() {
	s := l.service.Load()
	if s.Certificates == nil {
		return
	}
	before := s.Certificates.current.Load()
	changed, err := s.Certificates.refresh()
	name := zap.String("listener", s.Config.Name)
	switch {
	case err != nil:
		l.log.Error("cannot use the listener's new certificate files; keeping the previous ones", name, zap.Error(err))
	case s.Certificates.current.Load().newer(before):
		l.log.Info("reloaded the listener's certificate", name)
	}
	if changed {
		s.endUntrusted()
	}
	l.refreshRevocations(s)
}

// Expiries returns the dates of the listener's certificate, and the earliest of its client CAs. They are
// zero if the listener has no such certificate.
func (l *Listener) Expiries() (own, clientCA expiry.Dates) {
	c := l.service.Load().Certificates
	if c == nil {
		return own, clientCA
	}
	s := c.current.Load()
	return s.expires, expiry.First(s.issuers)
}

// CertificatesOf loads the certificates in files. It returns the listener's current certificates if they
// come from the same files.
func (l *Listener) CertificatesOf(files config.ListenerTLS) (*Certificates, error) {
	if s := l.service.Load(); s != nil && s.Certificates != nil && s.Certificates.files == files {
		return s.Certificates, nil
	}
	return openCertificates(files, l.revocations.Load())
}
