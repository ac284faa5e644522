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
	"github.com/kuberelay/kuberelay/internal/run/idle"
)

// pollInterval is how often the files are checked for changes. One stat a second costs
// nothing and, unlike inotify, works with symlinks (kubelet and cert-manager swap them), on
// NFS, and for a file that does not exist yet.
const pollInterval = time.Second

var fileWatchGuard = guard.At("credential files")

// keeper keeps the credential of one user fresh. It reads the files again when they change, fetches
// the credential if it comes from a plugin or an API server, and publishes each state as a [Lease].
// [Kubeconfig] and [Credential] each have one keeper.
type keeper struct {
	keeperOptions

	lease    atomic.Pointer[Lease]    // what requests read; nil until the credential is fetched
	snapshot atomic.Pointer[snapshot] // stored under mu

	settled    atomic.Pointer[filestate.State] // a lock-free copy of seen, set after publishing; nil after a failed load
	loginSeen  atomic.Pointer[filestate.State] // see [keeper.followLogin]
	fileChecks atomic.Uint64                   // how many checks of the files have begun

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	calls  sync.WaitGroup // goroutines that fetch

	reloading chan struct{}   // a lock, held for up to a second while files are read; taken before mu
	seen      filestate.State // guarded by reloading: the files of the last good load
	trouble   string          // guarded by reloading: why the files cannot be read now
	awaiting  bool            // guarded by reloading: no load has succeeded yet
	withheld  bool            // guarded by reloading: the token file must not be read; see [withheldError]
	state     fileState       // written under both reloading and mu, so either lock suffices to read it

	mu                sync.Mutex // guards what follows
	due               []func()   // the queued calls of hooks and listeners, in order
	calling           bool       // a goroutine is making one of these calls
	loaded            *loaded
	generation        uint64    // of the published lease
	missingSince      time.Time // when state last became filesMissing
	forcedRefresh     *call     // a refresh forced by a refused lease, in progress
	nextForcedRefresh time.Time // the earliest time for the next forced refresh
	expiry            time.Time // the time that was last passed to onExpiry
	closed            bool
}

// keeperOptions configure a keeper. Unless it says so, no field may be nil.
type keeperOptions struct {
	name      string // of the credential, for errors, logs and hooks
	subject   string // what the files are, for logs: "kubeconfig"
	load      func() (*loaded, error)
	files     func() []string // the files at which load starts
	log       *zap.Logger
	onRefresh func(credential, result string)
	onExpiry  func(credential string, t time.Time)
	rules     keeperRules
	rest      *idle.Gate    // see [KubeconfigOptions.Rest]; may be nil
	login     func() string // see [KubeconfigOptions.Login]; nil if rules.trusted is set
	// connect is called under mu. It publishes the endpoint of l, and returns its generation.
	// announce is called without a lock, after the lease has also been published.
	connect func(l *loaded) (generation uint64, announce func())
}

// keeperRules are the ways in which a daemon is stricter than an interactive process.
type keeperRules struct {
	maxBackoff time.Duration // between two fetches that fail
	// leeway is how early a fetched credential goes out of use: at most this long before it
	// expires. If it is zero, the source decides.
	leeway time.Duration
	// failClosed stops using a credential at its own expiry, and once its files have been
	// missing for the grace time.
	failClosed bool
	// trusted refuses a token file that others can read or write. It also marks the plugin as a daemon's
	// rather than a user's: see [Unattended].
	trusted bool
	// fromCluster marks a token that an API server issues. Asking again prompts nobody and locks no account.
	fromCluster bool
	// follows is [KubeconfigOptions.Follow].
	follows bool
}

// emptyKeeper returns a keeper that has loaded nothing.
func emptyKeeper(o keeperOptions) *keeper {
	k := &keeper{keeperOptions: o, reloading: make(chan struct{}, 1)}
	k.ctx, k.cancel = context.WithCancel(context.Background())
	return k
}

// newKeeper returns a keeper that has read its files once.
func newKeeper(o keeperOptions) (*keeper, error) {
	k := emptyKeeper(o)
	before := filestate.Look(k.files())
	l, err := k.load()
	if err != nil {
		k.cancel()
		return nil, err
	}
	k.adopt(l, before)
	k.followLogin()
	k.notify()
	return k, nil
}

// Run reads the files again whenever they change. When ctx ends, Run closes k and returns nil.
// Without Run, the credential is still fetched and renewed, but its files are read again only after
// an upstream has refused it.
func (k *keeper) Run(ctx context.Context) error {
	defer k.Close()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for k.rest.Wait(ctx) {
		select {
		case <-ticker.C:
			fileWatchGuard.Do(func() { k.reload(ctx, false) })
		case <-ctx.Done():
		}
	}
	return nil
}

// Close stops a running plugin and waits for it to end. Afterwards, Lease still returns a valid
// lease, but fetches no new one.
func (k *keeper) Close() {
	k.mu.Lock()
	k.closed = true
	k.mu.Unlock()
	k.cancel()
	k.calls.Wait()
}

// publish runs change under mu, and then publishes the resulting endpoint and lease. The lease
// comes second, so that anyone who sees the new lease also finds the new endpoint. The caller has
// to call [keeper.notify] once it holds no lock.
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
	k.takeSnapshot()
}

// refreshed queues a call of onRefresh, which [keeper.notify] runs.
func (k *keeper) refreshed(result string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.due = append(k.due, func() { k.onRefresh(k.name, result) })
}

// notify runs the queued calls of hooks and listeners, one at a time and in order. The caller must
// hold no lock, because the callbacks may take any. If another goroutine is already running the queue,
// notify leaves the new calls to that goroutine.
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

// nextLease returns the lease to publish, and its expiry. The lease is nil if the credential has
// yet to be fetched. The caller holds mu.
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

// unavailable adds the credential's name to err.
func (k *keeper) unavailable(s *sourceState, err error) error {
	return &UnavailableError{Name: k.name, Err: fmt.Errorf("%s: %w", s.Kind, err)}
}
