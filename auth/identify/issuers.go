package identify

import (
	"context"
	"sync"
	"time"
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
	served   sightings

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

// open returns the issuer, with its keys from earlier configurations. Each fetch reads the CA file.
func (s *Issuers) open(url, caFile string) *Issuer {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := issuerKey{url, caFile}
	i := s.known[key]
	if i == nil {
		i = &Issuer{url: url, caFile: caFile, all: s}
		s.known[key] = i
	}
	return i
}
