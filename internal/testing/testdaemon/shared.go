package testdaemon

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// The tokens of clients, and of the credentials that clusters are called with.
const (
	AliceToken  = "canary-alice-4f1d0c9be2"
	BobToken    = "canary-bob-77ab10e3c5"
	CarolToken  = "canary-carol-1b5e0d8f42"
	DaveToken   = "canary-dave-9c3f7a2e60"
	BrokerToken = "canary-broker-a1b2c3d4e5"
	OtherToken  = "canary-other-0f9e8d7c6b"
)

// What alice may do in full and bob may read.
const (
	Pods    = "/api/v1/namespaces/team-a/pods"
	Secrets = "/api/v1/namespaces/team-a/secrets"
	PodExec = Pods + "/p/exec"
)

// Shared is a daemon with shared listeners, in front of the cluster test at the
// root and the cluster other. The listener proxy takes tokens in clear text,
// tls takes tokens and certificates, and sock the uid.
type Shared struct {
	*Relay
	Other *fakeapi.Server
	CA    *fakeapi.CA // of the listener tls and its clients
	Dir   string
	T     testing.TB

	Tracing *proxy.Tracing // an edit of the configuration may set it
	// Options are the daemon's, apart from its log, version, configuration and tracing. An edit may set them too.
	Options daemon.Options

	mu   sync.Mutex
	next func() (*config.Configuration, error) // what a reload loads; guarded by mu
	Base func() *config.Configuration
}

// StartShared runs the daemon until the test ends.
func StartShared(t testing.TB, n int, edit ...func(*Shared, *config.Configuration)) *Shared {
	t.Helper()
	dir, err := os.MkdirTemp("", "kr") // a socket's path is short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	r := &Shared{CA: fakeapi.NewCA(t), Dir: dir, T: t}
	test := Servers(t, n)
	r.Other = fakeapi.New(t, fakeapi.Options{UID: "other"})
	for _, s := range append(slices.Clone(test), r.Other) {
		s.RequireToken(Token, BrokerToken, OtherToken)
		s.Handle("*", fakeapi.Text(200, "fine"))
	}
	cert, key := r.CA.ServerCertificate(t)
	r.File("tls.crt", string(cert))
	r.File("tls.key", string(key))
	r.File("clients.crt", string(r.CA.PEM))
	r.File("broker", BrokerToken)
	r.File("other", OtherToken)
	for _, user := range []string{"carol", "dave", "kubeconfig"} {
		cert, key := test[0].CA.ClientCertificate(t, user+"-certificate")
		r.File(user+".crt", string(cert))
		r.File(user+".key", string(key))
	}
	r.Base = func() *config.Configuration {
		cfg := Configuration(test)
		r.share(cfg)
		for _, e := range edit {
			e(r, cfg)
		}
		if err := cfg.Validate(); err != nil {
			t.Errorf("the test's configuration: %v", err)
		}
		return cfg
	}
	r.next = func() (*config.Configuration, error) { return r.Base(), nil }
	core, logs := observer.New(zap.DebugLevel)
	cfg := r.Base()
	o := onTestNetwork(t, r.Options)
	o.Log, o.Version, o.Tracing = zap.New(core), "v0-test", r.Tracing
	o.ConfigFile = r.File("kuberelay.yaml", "# of the test")
	o.Load = func() (*config.Configuration, error) {
		r.mu.Lock()
		load := r.next
		r.mu.Unlock()
		return load()
	}
	d, err := daemon.New(cfg, o)
	if err != nil {
		t.Fatal(err)
	}
	r.Relay = Of(t, d, test, logs)
	r.start()
	return r
}

// share makes the configuration's only listener a shared one and adds the rest.
func (r *Shared) share(cfg *config.Configuration) {
	other := config.DefaultCluster("other", config.Connection{Load: func() (*rest.Config, error) {
		return &rest.Config{Host: r.Other.URL, BearerToken: Token, CAData: r.Other.CAPEM}, nil
	}})
	other.Discovery.Mode, other.HealthCheck = config.DiscoverNone, healthChecks(r.Other)
	cfg.Clusters = append(cfg.Clusters, other)
	cfg.Credentials = []auth.CredentialConfig{
		{Name: "broker", TokenFile: r.Path("broker")},
		{Name: "other", TokenFile: r.Path("other")},
		{Name: "carol", ClientCertificate: &auth.CertificateFiles{CertFile: r.Path("carol.crt"), KeyFile: r.Path("carol.key")}},
		{Name: "dave", ClientCertificate: &auth.CertificateFiles{CertFile: r.Path("dave.crt"), KeyFile: r.Path("dave.key")}},
	}
	cfg.Policies = []policy.Config{
		{Name: "all", Rules: []policy.Rule{
			{Verbs: []string{"*"}, APIGroups: []string{"*"}, Resources: []string{"*"}},
			{Verbs: []string{"*"}, NonResourceURLs: []string{"*"}},
		}},
		{Name: "read-only", Rules: []policy.Rule{
			{Verbs: []string{"get", "list", "watch"}, APIGroups: []string{""}, Resources: []string{"pods", "pods/*"}, Namespaces: []string{"team-a"}},
			{Verbs: []string{"get"}, NonResourceURLs: []string{"/version", "/api", "/api/*"}},
		}},
	}
	as := func(user string, groups ...string) auth.Impersonation {
		return auth.Impersonation{User: user, Groups: groups}
	}
	uid := uint32(os.Getuid())
	cfg.Clients = []config.Client{
		{Name: "alice", Match: []identify.Match{TokenMatch(AliceToken), {Certificate: &identify.CertificateMatch{CommonName: "alice"}}}, Grants: []config.Grant{
			{Cluster: "test", Credential: "broker", Impersonate: as("alice", "dev", "qa"), Policy: "all"},
			{Cluster: "other", Credential: "other", Impersonate: as("alice"), Policy: "all"},
		}},
		{Name: "bob", Match: []identify.Match{TokenMatch(BobToken)}, Grants: []config.Grant{
			{Cluster: "test", Credential: "broker", Impersonate: as("bob", "ops"), Policy: "read-only"},
		}},
		{Name: "carol", Match: []identify.Match{TokenMatch(CarolToken)}, Grants: []config.Grant{
			{Cluster: "test", Credential: "carol", Policy: "all"},
		}},
		{Name: "dave", Match: []identify.Match{TokenMatch(DaveToken)}, Grants: []config.Grant{
			{Cluster: "test", Credential: "dave", Policy: "all"},
		}},
		{Name: "local", Match: []identify.Match{{UID: &uid}}, Grants: []config.Grant{
			{Cluster: "test", Credential: "broker", Impersonate: as("local"), Policy: "all"},
		}},
	}
	shared := func(name, address string, methods ...identify.Method) config.Listener {
		l := config.DefaultListener(name, address, "test")
		l.Filter, l.Mode, l.Identify = filter.Config{}, config.Shared, methods
		return l
	}
	overTLS := shared("tls", "127.0.0.1:0", identify.Bearer, identify.Certificate)
	overTLS.TLS = &config.ListenerTLS{CertFile: r.Path("tls.crt"), KeyFile: r.Path("tls.key"), ClientCAFile: r.Path("clients.crt")}
	sock := shared("sock", "unix://"+r.Path("sock"), identify.UID)
	sock.SocketMode = config.DefaultSocketMode
	cfg.Listeners = []config.Listener{shared("proxy", "127.0.0.1:0", identify.Bearer), overTLS, sock}
	cfg.Log = config.LogConfig{Level: config.LevelDebug, Format: config.FormatJSON, AccessLog: true}
	cfg.Audit = audit.Config{File: r.Path("audit"), Level: audit.LevelMetadata, OnFailure: audit.OnFailureBlock}
}

// TokenMatch identifies the client that has the token.
func TokenMatch(token string) identify.Match {
	sum := sha256.Sum256([]byte(token))
	return identify.Match{TokenSHA256: hex.EncodeToString(sum[:])}
}

// ClientOf finds a client of a configuration.
func ClientOf(cfg *config.Configuration, name string) *config.Client {
	i := slices.IndexFunc(cfg.Clients, func(c config.Client) bool { return c.Name == name })
	return &cfg.Clients[i]
}

// Approvers are those of a grant on request: the user who runs the tests, and one whose name
// ends in -2. Neither is among the people of a client.
func Approvers() map[string][]string {
	name := "root"
	if me, err := user.Current(); err == nil {
		name = me.Username
	}
	return map[string][]string{name: {}, name + "-2": {}}
}

// Path is that of a file of the test's directory.
func (r *Shared) Path(name string) string { return filepath.Join(r.Dir, name) }

// File writes a file of the test's directory, whole, and returns its path.
func (r *Shared) File(name, content string) string {
	path := r.Path(name)
	next := path + ".next"
	if err := os.WriteFile(next, []byte(content), 0o600); err != nil {
		r.T.Fatal(err)
	}
	if err := os.Rename(next, path); err != nil {
		r.T.Fatal(err)
	}
	return path
}

// Loads sets what a reload gets for the configuration file.
func (r *Shared) Loads(load func() (*config.Configuration, error)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.next = load
}

// Reload puts the configuration of the start, edited, into force.
func (r *Shared) Reload(edit func(*config.Configuration)) {
	r.T.Helper()
	r.Loads(func() (*config.Configuration, error) {
		cfg := r.Base()
		edit(cfg)
		return cfg, nil
	})
	if _, err := r.Daemon.Reload(testnet.Context(r.T)); err != nil {
		r.T.Fatalf("reload: %v", err)
	}
}

// Connect opens a connection to a listener; with a certificate over TLS.
func (r *Shared) Connect(listener string, certificate ...tls.Certificate) *Wire {
	r.T.Helper()
	addr := r.Daemon.Addr(listener)
	conn, err := testnet.Dialer(r.T)(r.T.Context(), addr.Network(), addr.String())
	if err != nil {
		r.T.Fatal(err)
	}
	if listener == "tls" {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(r.CA.PEM)
		conn = tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: "localhost", Certificates: certificate})
	}
	return newWire(r.T, conn)
}

// Certificate is a client certificate for the listener tls.
func (r *Shared) Certificate(name string, groups ...string) tls.Certificate {
	r.T.Helper()
	cert, key := r.CA.ClientCertificate(r.T, name, groups...)
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		r.T.Fatal(err)
	}
	return pair
}

// CertificateUntil is one that ends at a time.
func (r *Shared) CertificateUntil(name string, until time.Time) tls.Certificate {
	r.T.Helper()
	cert, key := r.CA.ClientCertificateUntil(r.T, until, name)
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		r.T.Fatal(err)
	}
	return pair
}

// Bearer is the line by which a client is known.
func Bearer(token string) string { return "\nAuthorization: Bearer " + token }

// Revoke revokes a client until that is lifted, and returns how much it cut.
func (r *Shared) Revoke(client string) (cut int) {
	r.T.Helper()
	cut, err := r.Daemon.Revoke(client, time.Time{}, "stolen")
	if err != nil {
		r.T.Fatal(err)
	}
	return cut
}

// WantConnectionEnd fails unless the connection ends, and what was sent after its first
// request, with the mark "second", has reached no API server.
func (r *Shared) WantConnectionEnd(w *Wire) {
	r.T.Helper()
	w.Rest() // fails when it stays open
	if n := len(r.Arrived("second")); n != 0 {
		r.T.Errorf("%d requests arrived of what came after the upgrade", n)
	}
}
