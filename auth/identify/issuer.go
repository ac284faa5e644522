package identify

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// watchInterval is how often [Issuer.Watch] fetches the JWKS of a reachable issuer.
	watchInterval = time.Minute
	// refreshAfter is the age at which keys in use are fetched again, in the background:
	// without Watch, a key that the issuer has withdrawn may be used for that long.
	refreshAfter = 10 * time.Minute
	// maxKeyAge is how long keys are used while the issuer cannot be reached. After that
	// its tokens are refused.
	maxKeyAge = 24 * time.Hour
	// fetchInterval is the shortest time between two fetches for tokens, so that invented
	// key IDs do not cause load on the issuer.
	fetchInterval = 10 * time.Second
	// fetchTimeout bounds each request to the issuer, its body included. A
	// fetch makes two requests.
	fetchTimeout = 5 * time.Second
)

// Issuer is one OpenID Connect issuer and its keys. It is safe for concurrent use.
type Issuer struct {
	url    string
	caFile string
	all    *Issuers

	keys atomic.Pointer[keySet] // nil before the first fetch that succeeded

	mu        sync.Mutex
	attempted time.Time // guarded by mu: when the last fetch began
	demanded  time.Time // guarded by mu: when the last fetch for a token began
	err       error     // guarded by mu: why the last fetch failed
	running   *fetch    // guarded by mu: nil while there is none
}

// fetch is one fetch of the keys. Several goroutines may wait for it.
type fetch struct{ done chan struct{} }

// current returns keys that may be used now. Keys that are old but still usable are returned
// at once, and fetched again in the background.
func (i *Issuer) current(ctx context.Context) (*keySet, error) {
	keys := i.keys.Load()
	switch now := i.all.now(); {
	case !keys.usable(now):
		return i.renewed(ctx)
	case now.Sub(keys.fetched) >= refreshAfter:
		i.start()
	}
	return keys, nil
}

// renewed fetches the keys, or waits for a fetch in progress, and returns the latest keys. It
// starts no fetch if the last one for a token began less than fetchInterval ago. If there are no
// usable keys, it returns nil and the reason. If it returns both keys and an error, the keys may be
// outdated.
func (i *Issuer) renewed(ctx context.Context) (*keySet, error) {
	if f := i.start(); f != nil {
		select {
		case <-f.done:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	keys := i.keys.Load()
	if !keys.usable(i.all.now()) {
		keys = nil
	}
	return keys, i.err
}

// start returns the fetch in progress, or begins one for a token. It returns nil if it is too
// early for another.
func (i *Issuer) start() *fetch {
	i.mu.Lock()
	defer i.mu.Unlock()
	now := i.all.now()
	if i.running == nil && now.Sub(i.demanded) >= fetchInterval {
		i.demanded = now
		i.begin(now)
	}
	return i.running
}

// Watch starts a fetch of the keys if the last attempt was a minute ago, or ten seconds ago if that
// attempt failed. It does not wait. Regular calls keep the keys and [Issuer.State] current even
// when no tokens arrive.
func (i *Issuer) Watch() {
	i.mu.Lock()
	defer i.mu.Unlock()
	now := i.all.now()
	interval := watchInterval
	if i.err != nil {
		interval = fetchInterval
	}
	if i.running == nil && now.Sub(i.attempted) >= interval {
		i.begin(now)
	}
}

// begin begins a fetch, unless the daemon is stopping. i.mu is held.
func (i *Issuer) begin(now time.Time) {
	if !i.all.begin() {
		i.err = errors.New("the daemon is stopping")
		return
	}
	f := &fetch{done: make(chan struct{})}
	i.attempted = now
	i.running = f
	var keys *keySet
	err := guard.ErrPanicked
	jwksFetchGuard.Go(func() { keys, err = i.fetch(i.all.ctx) }, func() { i.finish(f, now, keys, err) })
}

// jwksFetchGuard guards a fetch, which ends after twice fetchTimeout at the latest, or with Close.
var jwksFetchGuard = guard.At("issuer keys")

// finish stores the result of a fetch that began at now.
func (i *Issuer) finish(f *fetch, now time.Time, keys *keySet, err error) {
	defer i.all.fetches.Done()
	i.mu.Lock()
	defer i.mu.Unlock()
	i.err = err
	if err == nil {
		keys.fetched = now
		i.keys.Store(keys)
	}
	i.running = nil
	close(f.done)
}

// IssuerState is what is known of an issuer.
type IssuerState struct {
	// URL is the issuer's URL, as configured.
	URL string
	// Keys is how many keys tokens can be verified with now. With none, all are refused.
	Keys int
	// Fetched is when the keys were last fetched. Expires is when they go out of use unless another
	// fetch succeeds. Both are zero if no fetch has succeeded yet.
	Fetched, Expires time.Time
	// Ahead is how far the issuer's clock was ahead of this host's at that fetch, to about a
	// second. It is negative if the issuer's clock was behind, and nil if the issuer sent no time.
	Ahead *time.Duration
	// Err is why the last fetch failed; nil if it did not, or if none has ended yet.
	Err error
}

// State returns the result of the fetches so far.
func (i *Issuer) State() IssuerState {
	i.mu.Lock()
	defer i.mu.Unlock()
	s := IssuerState{URL: i.url, Err: i.err}
	if keys := i.keys.Load(); keys != nil {
		s.Fetched = keys.fetched
		s.Expires = keys.fetched.Add(maxKeyAge)
		s.Ahead = keys.ahead
		if keys.usable(i.all.now()) {
			s.Keys = len(keys.keys)
		}
	}
	return s
}

// Fetch fetches the keys as for a token with an unknown key, and returns the state after that.
// It waits no longer than ctx allows.
func (i *Issuer) Fetch(ctx context.Context) IssuerState {
	_, err := i.renewed(ctx)
	s := i.State()
	s.Err = err
	return s
}
