package auth

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// pollInterval is how often the files are checked for changes. One stat a second costs
// nothing and, unlike inotify, works with symlinks (kubelet and cert-manager swap them), on
// NFS, and for a file that does not exist yet.
const pollInterval = time.Second

var watching = guard.At("credential files")

// keeper keeps the credential of one user fresh: it reads the files again when
// they change, fetches from a plugin or an API server what is fetched, and
// publishes each state as a [Lease]. [Kubeconfig] and [Credential] are built
// around one.
type keeper struct {
	keeperOptions

	lease atomic.Pointer[Lease] // what requests read; nil: must be fetched first

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	calls  sync.WaitGroup // goroutines that fetch

	reloading chan struct{}   // full while files are read, for up to a second; before mu
	seen      filestate.State // guarded by reloading: the files of the last good load
	trouble   string          // guarded by reloading: why they cannot be read now
	withheld  bool            // guarded by reloading: the last load ended with a [withheldError]

	mu           sync.Mutex // guards what follows
	due          []func()   // calls of hooks and listeners, in order
	calling      bool       // one goroutine makes them, for all
	loaded       *loaded
	generation   uint64    // of the published lease
	missingSince time.Time // when the files were first missing; zero: they are there
	refusal      *call     // a refresh forced by a refused lease, in progress
	nextRefusal  time.Time // none before
	expiry       time.Time // that onExpiry last got
	closed       bool
}

// keeperOptions are what a keeper is made from. None is nil.
type keeperOptions struct {
	name      string // of the credential, for errors, logs and hooks
	subject   string // what the files are, for logs: "kubeconfig"
	load      func() (*loaded, error)
	files     func() []string // those that load begins with
	log       *zap.Logger
	onRefresh func(credential, result string)
	onExpiry  func(credential string, t time.Time)
	rules     keeperRules
	// connect publishes the endpoint of l, and returns its generation and a function to
	// be called, with no lock held, once the lease is published, too. mu is held.
	connect func(l *loaded) (generation uint64, announce func())
}

// keeperRules are the ways in which a daemon is stricter than an interactive process.
type keeperRules struct {
	maxBackoff time.Duration // between two fetches that fail
	// leeway is how long before its expiry, at most, a fetched credential is no longer
	// used; zero: as its source decides.
	leeway time.Duration
	// failClosed stops using a credential at its own expiry, and once its files have been
	// missing for the grace time.
	failClosed bool
	// trusted refuses a token file that others can read or write. It also tells a daemon's
	// plugin from a user's: see [Unattended].
	trusted bool
}

// newKeeper loads for the first time.
func newKeeper(o keeperOptions) (*keeper, error) {
	k := &keeper{keeperOptions: o, reloading: make(chan struct{}, 1)}
	k.ctx, k.cancel = context.WithCancel(context.Background())
	before := filestate.Look(k.files())
	l, err := k.load()
	if err != nil {
		k.cancel()
		return nil, err
	}
	k.adopt(l, before)
	k.notify()
	return k, nil
}

// Run re-reads the files when they change, until ctx ends, and then closes k.
// It returns nil. Without it a credential is still fetched and renewed, but
// files are re-read only when an upstream refused what they gave.
func (k *keeper) Run(ctx context.Context) error {
	defer k.Close()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			watching.Do(func() { k.reload(ctx, false) })
		case <-ctx.Done():
			return nil
		}
	}
}

// Close stops a running plugin and waits for its end. After that a lease that is still valid
// is returned, and a new one is not fetched.
func (k *keeper) Close() {
	k.mu.Lock()
	k.closed = true
	k.mu.Unlock()
	k.cancel()
	k.calls.Wait()
}

// publish applies change, with mu held, and publishes the resulting endpoint and lease: the
// lease second, so that anyone who sees the new lease finds the new endpoint. The caller
// calls [keeper.notify] once it holds no lock.
func (k *keeper) publish(change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change()
	endpoint, announce := k.connect(k.loaded)
	lease, expiry := k.nextLease(endpoint)
	k.lease.Store(lease)
	k.due = append(k.due, announce)
	if !expiry.Equal(k.expiry) {
		k.expiry = expiry
		k.due = append(k.due, func() { k.onExpiry(k.name, expiry) })
	}
}

// refreshed has onRefresh called by the next notify.
func (k *keeper) refreshed(result string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.due = append(k.due, func() { k.onRefresh(k.name, result) })
}

// notify calls the hooks and listeners that are due, one at a time and in order. They may
// take any lock: the caller holds none. If another goroutine is doing that, it continues with
// the added calls.
func (k *keeper) notify() {
	for k.notifyNext() {
	}
}

func (k *keeper) notifyNext() bool {
	k.mu.Lock()
	if k.calling || len(k.due) == 0 {
		k.mu.Unlock()
		return false
	}
	next := k.due[0]
	k.due = k.due[1:]
	k.calling = true
	k.mu.Unlock()
	defer func() { // also after a panic
		k.mu.Lock()
		k.calling = false
		k.mu.Unlock()
	}()
	next()
	return true
}

// nextLease returns the lease to publish (nil: fetch first) and its expiry. mu is
// held.
func (k *keeper) nextLease(endpoint uint64) (*Lease, time.Time) {
	c := k.loaded.source.credential
	if c == nil {
		return nil, time.Time{}
	}
	certificate := k.loaded.certificate
	if certificate == nil {
		certificate = c.Certificate
	}
	k.generation++
	carried := header.New(header.Parts{
		Authorization: c.Authorization, PlainHTTP: c.PlainHTTP, Certificate: certificate != nil, As: k.loaded.as,
	})
	expiry := source.Earliest(c.Validity.Expiry, source.CertificateExpiry(certificate))
	l := &Lease{
		header:             func() *header.Credential { return carried },
		identity:           source.Identify(c.Authorization.Reveal(), source.CertificateDER(certificate)),
		generation:         k.generation,
		endpointGeneration: endpoint,
		validity:           k.bounded(c.Validity, expiry),
		certificate:        certificate,
		tlsIdentity:        identifyTLS(certificate),
		bound:              c.Bound,
	}
	return l, expiry
}

// fault adds the credential's name to err.
func (k *keeper) fault(s *sourceState, err error) error {
	return &UnavailableError{Name: k.name, Err: fmt.Errorf("%s: %w", s.Kind, err)}
}
