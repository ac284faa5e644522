package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/source"
)

// CredentialOptions are the inputs of [OpenCredential].
type CredentialOptions struct {
	// Config describes the credential. It must pass [CredentialConfig.Validate].
	Config CredentialConfig
	// Log gets one line for each change and each problem. nil: nothing is logged.
	Log *zap.Logger
	// OnRefresh is called when the credential was fetched or read again, with the result
	// "ok" or "error". It must not block.
	OnRefresh func(credential, result string)
	// OnExpiry gets the time when the current credential expires; the zero time if that is
	// no longer known. It must not block.
	OnExpiry func(credential string, t time.Time)
	// Post requests the tokens of service accounts, and is required only for those.
	Post source.Post
	// AwaitFiles accepts files that cannot be used yet. There is no lease until they can.
	AwaitFiles bool
}

// daemonLeeway is how early a daemon stops using a fetched credential: at most this long before the
// credential expires.
const daemonLeeway = 30 * time.Second

// Credential is a configured credential that is kept fresh. Its files are read again when they
// change. If it comes from a plugin or a server, it is fetched when it is first needed, and again
// before it expires. It fails closed: no lease is returned after the credential has expired, or
// more than 60 s after its files have vanished. A fetched credential is also not used in its last
// 30 s, or in the last tenth of its lifetime if that is shorter. Its leases belong to no
// [Endpoint]; [Lease.TLSIdentity] identifies the connections on which they are used. Its methods
// may be called from any goroutine.
type Credential struct{ keeper *keeper }

// OpenCredential reads the credential's files and checks them. It contacts nobody and runs no
// plugin. Errors name the credential and the file, and quote nothing of its content.
func OpenCredential(o CredentialOptions) (*Credential, error) {
	name := o.Config.Name
	if err := o.Config.Validate(); err != nil {
		return nil, fmt.Errorf("credential %q: %w", name, err)
	}
	if o.Config.ServiceAccountToken != nil && o.Post == nil {
		return nil, fmt.Errorf("credential %q: %w", name, errors.New("auth: CredentialOptions.Post is missing"))
	}
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	if o.OnRefresh == nil {
		o.OnRefresh = func(string, string) {}
	}
	if o.OnExpiry == nil {
		o.OnExpiry = func(string, time.Time) {}
	}
	rules := keeperRules{maxBackoff: daemonBackoff, leeway: daemonLeeway, failClosed: true, trusted: true}
	if o.Config.ServiceAccountToken != nil {
		rules.maxBackoff = maxBackoff
		rules.fromCluster = true
	}
	options := keeperOptions{
		name:      name,
		subject:   "credential source",
		load:      func() (*loaded, error) { return loadCredential(&o) },
		files:     o.Config.mainFiles,
		log:       o.Log.With(zap.String("credential", name)),
		onRefresh: o.OnRefresh,
		onExpiry:  o.OnExpiry,
		rules:     rules,
		connect:   func(*loaded) (uint64, func()) { return 0, func() {} },
	}
	if o.AwaitFiles {
		return &Credential{keeper: awaitFiles(options, o.Config)}, nil
	}
	k, err := newKeeper(options)
	if err != nil {
		return nil, fmt.Errorf("credential %q: %w", name, err)
	}
	return &Credential{keeper: k}, nil
}

// Lease returns the lease to use now, as [Kubeconfig.Lease] does. While the lease is valid, that
// costs one atomic load. Otherwise all callers share one fetch, and each waits as long as its own
// ctx allows. The error is an [*UnavailableError].
func (c *Credential) Lease(ctx context.Context) (*Lease, error) { return c.keeper.Lease(ctx) }

// Err returns an [*UnavailableError] if no usable credential is held, because it has expired, its files cannot
// be read, or its last fetch has failed. It takes no lock, fetches nothing, and
// returns nil if a fetch is merely due.
func (c *Credential) Err() error { return c.keeper.currentErr() }

// As returns what [Lease.As] does, without fetching a lease.
func (c *Credential) As() *header.As { return c.keeper.snapshot.Load().as }

// Err is [Credential.Err] for the kubeconfig's user.
func (k *Kubeconfig) Err() error { return k.currentErr() }

func (k *keeper) currentErr() error {
	s := k.snapshot.Load()
	now := time.Now()
	if s.lease != nil && s.lease.validity.Usable(now) {
		return nil
	}
	if err := cmp.Or(s.cannotFetch(now), s.fetchErr); err != nil {
		return k.unavailable(s.source, err)
	}
	return nil
}

// Refused reports that an upstream responded 401 to a request with l, and returns a lease with
// another credential, as [Kubeconfig.Refused] does. The error is an [*UnavailableError]; it
// wraps [ErrNoNewerCredential] if no newer one can be obtained, and l remains in use.
func (c *Credential) Refused(ctx context.Context, l *Lease) (*Lease, error) {
	return c.keeper.Refused(ctx, l)
}

// Run reads the files again whenever they change. When ctx ends, Run closes c and returns nil.
// Without Run, the credential is still fetched and renewed, but its files are read again only after
// an upstream has refused it.
func (c *Credential) Run(ctx context.Context) error { return c.keeper.Run(ctx) }

// Refresh returns when everything that was written to the files before the call is in use, or when
// ctx ends. It also ends the wait after a failed fetch, whose cause the operator may have fixed.
func (c *Credential) Refresh(ctx context.Context) {
	k := c.keeper
	k.reload(ctx, false)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.loaded.source.retryAt = time.Time{} // Err goes on reporting the failure until a fetch succeeds.
}

// Drop forgets the fetched credential and any fetch in progress: the next [Credential.Lease]
// fetches another. It is for a service account's token whose cluster has been replaced, and has
// no effect on credentials that are read from files.
func (c *Credential) Drop() {
	k := c.keeper
	k.publish(func() {
		s := k.loaded.source
		if s.Fetch == nil {
			return
		}
		next := *k.loaded
		next.source = &sourceState{Source: s.Source} // A fetch in progress stores its result in the old state.
		k.loaded = &next
	})
	k.notify()
}

// Close stops a fetch in progress and waits for it to end. Afterwards, Lease still returns a valid
// lease, but fetches no new one.
func (c *Credential) Close() { c.keeper.Close() }

// UnavailableError is returned if a credential cannot be obtained. Its text is for the log, not
// for clients: it names the source, which may be a file, command or address of the daemon's. It
// quotes nothing of the credential or of a plugin's output.
type UnavailableError struct {
	Name string // of the credential
	Err  error  // the source and the reason
}

func (e *UnavailableError) Error() string { return fmt.Sprintf("credential %q: %v", e.Name, e.Err) }

func (e *UnavailableError) Unwrap() error { return e.Err }
