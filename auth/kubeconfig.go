package auth

import (
	"crypto/tls"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/run/idle"
)

// KubeconfigOptions are the inputs of [OpenKubeconfig]. Load is required.
type KubeconfigOptions struct {
	// Load reads the kubeconfig (with its flags and environment) again at every call. It
	// must not cache it, as a deferred client-go loader does: make a new loader in each
	// call. The wrappers, dialer and rate limits of the result are not used.
	Load func() (*rest.Config, error)
	// Files returns the kubeconfig files to watch, and may be nil. The CA, certificate, key and
	// token files that they refer to are always watched.
	Files func() []string
	// Log gets one line for each change and each problem. nil: nothing is logged.
	Log *zap.Logger
	// Name names the credential in errors, logs and hooks: the cluster's or the
	// credential's name in the configuration.
	Name string
	// Trusted refuses a token file that others can read or write, also when it changes, and checks an
	// exec plugin before each run. Load has to check the other files; see [KubeconfigRef.Load].
	Trusted bool
	// Follow drops the credential while Load fails, as kubectl would have none. Otherwise the last
	// credential stays in use.
	Follow bool
	// Rest signals idle mode, in which no client uses the credential, and may be nil. In idle mode,
	// [Unattended] callers run no plugin. While the gate is closed, only [Kubeconfig.Refresh] checks the
	// files.
	Rest *idle.Gate
	// Login returns the command with which a person runs the exec plugin in a terminal. Default:
	// kubectl version.
	Login func() string
	// SavedLogin returns the file with the user's tokens if the exec plugin is kuberelay login, and otherwise "".
	// It may be nil. After a login or a logout, the previous token is dropped at once.
	SavedLogin func(*rest.Config) string
	// UserAgent is for a kubeconfig that sets none. Default: UserAgent("").
	UserAgent string
	// OnRefresh is called when the credential was fetched or read again, with the result
	// "ok" or "error". It must not block.
	OnRefresh func(credential, result string)
	// OnExpiry gets the time when the current credential expires; the zero time if that is
	// no longer known. It must not block.
	OnExpiry func(credential string, t time.Time)
}

// Kubeconfig provides the user and the cluster of one kubeconfig, and follows changes of its files.
// Its methods may be called from any goroutine.
type Kubeconfig struct {
	*keeper

	endpoint atomic.Pointer[Endpoint]

	// Guarded by keeper.mu.
	connection source.Identity // of the published endpoint
	endpoints  uint64          // the generation of the published endpoint
	listeners  []func(*Endpoint)
}

// OpenKubeconfig loads the kubeconfig, and checks it and the files that it refers to. It contacts
// nobody and runs no plugin. An error either comes from clientcmd, or names the faulty part of the
// kubeconfig. An invalid server is a [*ServerURLError].
func OpenKubeconfig(o KubeconfigOptions) (*Kubeconfig, error) {
	if o.Load == nil {
		return nil, errors.New("auth: KubeconfigOptions.Load is missing")
	}
	if o.Files == nil {
		o.Files = func() []string { return nil }
	}
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	if o.UserAgent == "" {
		o.UserAgent = UserAgent("")
	}
	if o.OnRefresh == nil {
		o.OnRefresh = func(string, string) {}
	}
	if o.OnExpiry == nil {
		o.OnExpiry = func(string, time.Time) {}
	}
	if o.Login == nil {
		o.Login = func() string { return "kubectl version" }
	}
	rules := keeperRules{maxBackoff: firstBackoff, trusted: o.Trusted, follows: o.Follow}
	if o.Trusted {
		rules.maxBackoff = maxBackoff
	}
	k := &Kubeconfig{}
	var err error
	k.keeper, err = newKeeper(keeperOptions{
		name:      o.Name,
		subject:   "kubeconfig",
		load:      func() (*loaded, error) { return loadKubeconfig(&o) },
		files:     o.Files,
		log:       o.Log.With(zap.String("credential", o.Name)),
		onRefresh: o.OnRefresh,
		onExpiry:  o.OnExpiry,
		rules:     rules,
		login:     o.Login,
		rest:      o.Rest,
		connect:   k.connect,
	})
	if err != nil {
		return nil, err
	}
	return k, nil
}

// Endpoint returns how connections are to be made now.
func (k *Kubeconfig) Endpoint() *Endpoint { return k.endpoint.Load() }

// OnChange registers f to be called with each new Endpoint, so that connections made with the old
// one can be drained. Calls are made one at a time, in the order of [Endpoint.Generation]. f must
// not call Lease, Refused or Close. f is not called for the current endpoint, so register it first,
// and then call [Kubeconfig.Endpoint].
func (k *Kubeconfig) OnChange(f func(*Endpoint)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.listeners = append(k.listeners, f)
}

// connect publishes the endpoint of l if it differs from the current one. It returns the endpoint's
// generation, and a function that calls the listeners. The caller holds keeper.mu.
func (k *Kubeconfig) connect(l *loaded) (uint64, func()) {
	var plugin *tls.Certificate // the certificate that an exec plugin has returned, if any
	if c := l.source.credential; c != nil {
		plugin = c.Certificate
	}
	connection := source.Identify(string(l.connection[:]), source.CertificateDER(plugin))
	if k.endpoints > 0 && connection == k.connection {
		return k.endpoints, func() {}
	}
	k.connection = connection
	k.endpoints++
	endpoint := l.endpoint.with(k.endpoints, plugin)
	listeners := k.listeners
	k.endpoint.Store(endpoint)
	return k.endpoints, func() {
		for _, f := range listeners {
			f(endpoint)
		}
	}
}
