package identify

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// maxTokenCacheBytes bounds the cache of verified ID tokens, in bytes: enough for tens of thousands of people,
// each of whom has a new token every hour or so.
const maxTokenCacheBytes = 64 << 20

// Issuers holds the keys of OpenID Connect issuers and the ID tokens that were verified with
// them. It outlives configurations. Nothing is fetched before a token or [Issuer.Watch] asks for
// it, so a daemon can start while an issuer is unreachable. It is safe for concurrent use.
type Issuers struct {
	now      func() time.Time
	verified *tokenCache

	// Close cancels ctx, and then waits for the fetches.
	ctx     context.Context
	cancel  context.CancelFunc
	fetches sync.WaitGroup

	mu     sync.Mutex
	closed bool                  // guarded by mu: no fetch begins any more
	known  map[issuerKey]*Issuer // guarded by mu
}

type issuerKey struct{ url, caFile string }

// NewIssuers returns an empty Issuers. If now is nil, it uses time.Now.
func NewIssuers(now func() time.Time) *Issuers {
	if now == nil {
		now = time.Now
	}
	s := &Issuers{now: now, verified: newTokenCache(maxTokenCacheBytes), known: make(map[issuerKey]*Issuer)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Close ends fetches in progress and waits for them. Known keys are used until they are too old.
// Goroutines run only during fetches, so unused Issuers need no Close.
func (s *Issuers) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.cancel()
	s.fetches.Wait()
}

// begin registers a fetch, which calls fetches.Done when it has ended. It
// returns false after Close.
func (s *Issuers) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.fetches.Add(1)
	return true
}

// open returns the issuer, with its keys from earlier configurations. The CA file is only
// checked: each fetch reads it again.
func (s *Issuers) open(url, caFile string) (*Issuer, error) {
	if _, err := readCAs(caFile); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key := issuerKey{url, caFile}
	i := s.known[key]
	if i == nil {
		i = &Issuer{url: url, caFile: caFile, all: s}
		s.known[key] = i
	}
	return i, nil
}

// readCAs returns the certificates in a file. If file is empty, it returns nil, which stands for
// the system's certificates.
func readCAs(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	pem, err := textfile.Read(file)
	if err != nil {
		return nil, fmt.Errorf("cannot be read: %w", fileperm.DeniedPublic(file, err))
	}
	if err := fileperm.Public(file); err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, errors.New(file + " has no certificate in PEM: want those with which the issuer's certificate is verified")
	}
	return pool, nil
}
