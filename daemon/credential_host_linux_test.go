//go:build slow

package daemon_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// credentialHost is a daemon with a real configuration file, in which each client has a credential of its own.
type credentialHost struct {
	*testdaemon.Relay
	t               *testing.T
	api             *fakeapi.Server
	dir, kubeconfig string
	users           []*credentialUser

	hanging  atomic.Bool // a token request waits for released
	released chan struct{}
	release  func()
}

// credentialUser is a client, and its credential of the same name.
type credentialUser struct {
	name, kind, fault string
	source            string // in YAML
}

func (u *credentialUser) path() string  { return "/api/v1/namespaces/" + u.name + "/pods" }
func (u *credentialUser) login() string { return "a-token-of-the-client-" + u.name }

func (u *credentialUser) failuresSeries() string {
	return `kuberelay_unshared_credential_failures_total{client="` + u.name + `",cluster="prod"}`
}

func newCredentialHost(t *testing.T) *credentialHost {
	h := &credentialHost{t: t, api: fakeapi.New(t, fakeapi.Options{}), dir: t.TempDir(), released: make(chan struct{})}
	h.kubeconfig = h.api.Kubeconfig(testdaemon.Token)
	h.release = sync.OnceFunc(func() { close(h.released) })
	return h
}

func (h *credentialHost) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *credentialHost) file(name string) string { return filepath.Join(h.dir, name) }

func (h *credentialHost) write(name, content string) string {
	syscall.ForkLock.RLock() // a plugin cannot run while another child has inherited its open file
	defer syscall.ForkLock.RUnlock()
	h.check(swap(h.file(name), func(next string) error { return os.WriteFile(next, []byte(content), 0o700) }))
	return h.file(name)
}

func (h *credentialHost) add(kind, fault string) *credentialUser {
	u := &credentialUser{name: kind + "-" + fault, kind: kind, fault: fault}
	h.provide(u, "")
	h.users = append(h.users, u)
	return u
}

func (h *credentialHost) remove(u *credentialUser) {
	h.users = slices.DeleteFunc(h.users, func(other *credentialUser) bool { return other == u })
	h.configure()
}

func (h *credentialHost) configure() string {
	var credentials, clients string
	for _, u := range h.users {
		credentials += fmt.Sprintf("\n- {name: %s, %s}", u.name, u.source)
		clients += fmt.Sprintf("\n- {name: %s, match: [{tokenSHA256: %q}], grants: [{cluster: prod, credential: %[1]s, policy: all}]}",
			u.name, testdaemon.TokenMatch(u.login()).TokenSHA256)
	}
	return h.write("config.yaml", fmt.Sprintf(`apiVersion: kuberelay/v1alpha1
kind: Configuration
defaultLimits: {requestsPerSecond: 10000, burst: 10000}
clusters: [{name: prod, kubeconfig: {path: %q}, healthCheck: {timeout: 15s}}]
policies: [{name: all, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}]}]
listeners: [{name: proxy, address: "127.0.0.1:0", mode: shared, cluster: prod, identify: [bearer]}]
admin: {address: "127.0.0.1:0"}
audit: {file: %q}
credentials: %s
clients: %s`, h.kubeconfig, h.file("audit"), credentials, clients))
}

func (h *credentialHost) start() {
	file := h.configure()
	load := func() (*config.Configuration, error) { return config.LoadLenient(file) }
	cfg, err := load()
	h.check(err)
	core, logs := observer.New(zap.InfoLevel)
	d, err := daemon.New(cfg, daemon.Options{Log: zap.New(core), ConfigFile: file, Load: load})
	h.check(err)
	h.Relay = testdaemon.Of(h.t, d, []*fakeapi.Server{h.api}, logs)
	h.check(d.Start(h.t.Context()))
}

// provide writes a user's credential with a fault, or without one if fault is empty.
func (h *credentialHost) provide(u *credentialUser, fault string) {
	response := fakeapi.Text(http.StatusOK, "pods")
	lifetime := time.Hour
	switch fault {
	case "rejected":
		response = fakeapi.Unauthorized()
	case "expired":
		lifetime = -time.Hour
	}
	h.api.Handle(u.path(), response)
	until := time.Now().Add(lifetime)
	token := "e30." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, until.Unix())) + ".canary-" + u.name
	if u.fault != "sound" {
		lifetime = min(lifetime, 2*time.Second) // so that it is fetched again after the fault has begun
	}
	const kubeconfig = "{current-context: c, contexts: [{name: c, context: {user: u}}], users: [{name: u, user: {%s: %q}}]}"
	switch u.kind {
	case "token":
		u.source = "tokenFile: " + h.provideFile(u.name, token, fault)
	case "certificate":
		cert, key := h.api.CA.ClientCertificateUntil(h.t, until, u.name)
		u.source = fmt.Sprintf("clientCertificate: {certFile: %s, keyFile: %[1]s}", h.provideFile(u.name, string(cert)+string(key), fault))
	case "kubeconfig":
		u.source = "kubeconfig: {path: " + h.provideFile(u.name, "---\n"+fmt.Sprintf(kubeconfig, "token", token), fault) + "}"
	case "kubeconfig-token":
		content := "---\n" + fmt.Sprintf(kubeconfig, "tokenFile", h.provideFile(u.name, token, fault))
		u.source = "kubeconfig: {path: " + h.write(u.name+".kubeconfig", content) + "}"
	case "plugin":
		h.providePlugin(u, token, lifetime, fault)
	case "account":
		h.provideAccount(u, token, lifetime, fault)
	}
}

func (h *credentialHost) provideFile(name, content, fault string) string {
	path := h.file(name)
	switch fault {
	case "missing":
		h.check(os.Remove(path))
	case "empty":
		h.write(name, "")
	case "malformed":
		h.write(name, "{canary canary")
	case "failing":
		h.check(os.Chmod(path, 0o666))
	case "hanging":
		h.check(swap(path, func(next string) error { return syscall.Mkfifo(next, 0o600) }))
	default:
		h.write(name, content)
	}
	return path
}

func (h *credentialHost) providePlugin(u *credentialUser, token string, lifetime time.Duration, fault string) {
	script, faulty := map[string]string{
		"empty": "", "malformed": "echo canary", "failing": "echo canary >&2; exit 1", "hanging": "exec sleep 600",
	}[fault]
	if !faulty {
		script = fmt.Sprintf(`exec date -u -d '%.0f seconds' '+{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential",
			"status": {"token": %q, "expirationTimestamp": "%%FT%%TZ"}}'`, lifetime.Seconds(), token)
	}
	timeout := time.Minute
	if u.fault == "hanging" {
		timeout = time.Second
	}
	u.source = fmt.Sprintf("exec: {command: %s, timeout: %s}", h.write(u.name, "#!/bin/sh\n"+script), timeout)
	if fault == "missing" {
		h.check(os.Remove(h.file(u.name)))
	}
}

func (h *credentialHost) provideAccount(u *credentialUser, token string, lifetime time.Duration, fault string) {
	u.source = "serviceAccountToken: {credential: token-sound, cluster: prod, namespace: ci, serviceAccount: " + u.name + "}"
	issue := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "status": {"token": %q, "expirationTimestamp": %q}}`,
			token, time.Now().Add(lifetime).Format(time.RFC3339))
	})
	handler, faulty := map[string]http.Handler{
		"missing": fakeapi.Text(http.StatusNotFound, ""), "empty": fakeapi.Text(http.StatusCreated, ""),
		"malformed": fakeapi.Text(http.StatusCreated, "canary"), "failing": fakeapi.Webhook500(),
		"hanging": http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			h.hanging.Store(true)
			fakeapi.Until(h.released, issue).ServeHTTP(w, r)
		}),
	}[fault]
	if !faulty {
		handler = issue
	}
	h.api.Handle("POST /api/v1/namespaces/ci/serviceaccounts/"+u.name+"/token", handler)
}

// hangTokenRequest leaves a token request hanging until h.release. Package auth tests its timeout, which is 20 s.
func (h *credentialHost) hangTokenRequest(u *credentialUser) {
	h.Await("a token request hangs", func() bool {
		h.send(u)
		return h.hanging.Load()
	})
}

func (h *credentialHost) send(u *credentialUser) *testdaemon.Wire {
	w := h.Dial(h.t)
	w.Send(testdaemon.Lines("GET " + u.path() + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(u.login())))
	return w
}

func (h *credentialHost) get(u *credentialUser) testdaemon.WireReply {
	w := h.send(u)
	defer w.Conn.Close()
	return w.Receive(http.MethodGet)
}

func (h *credentialHost) wantCode(u *credentialUser, code int) {
	h.t.Helper()
	if got := h.get(u); got.Code != code {
		h.t.Errorf("%s gets %d %s, want %d", u.name, got.Code, got.Body, code)
	}
}

func (h *credentialHost) awaitServed(users ...*credentialUser) {
	h.t.Helper()
	for _, u := range users {
		h.Await(u.name+" is served", func() bool { return h.get(u).Code == http.StatusOK })
	}
}

func (h *credentialHost) credential(u *credentialUser) admin.CredentialStatus {
	all := h.Daemon.Status().Credentials
	return all[slices.IndexFunc(all, func(c admin.CredentialStatus) bool { return c.Name == u.name })]
}

func (h *credentialHost) audit() string {
	content, err := os.ReadFile(h.file("audit"))
	h.check(err)
	return string(content)
}
