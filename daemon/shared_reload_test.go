package daemon_test

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// pointAt gives a cluster another kubeconfig, which leads to s.
func pointAt(c *config.Cluster, s *fakeapi.Server) {
	c.Kubeconfig.Path = "/another"
	c.Connection.Load = func() (*rest.Config, error) {
		return &rest.Config{Host: s.URL, BearerToken: testdaemon.Token, CAData: s.CAPEM}, nil
	}
}

// TestSharedReloadLeavesTheUnchangedAlone reloads again and again, with
// everything else changing, while streams are open.
func TestSharedReloadLeavesTheUnchangedAlone(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	watched := r.Servers[0].Watch(testdaemon.Pods, nil)
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	alice := r.Open(testdaemon.AliceToken)
	for n := range 5 {
		r.Reload(func(cfg *config.Configuration) {
			testdaemon.ClientOf(cfg, "bob").Match[0] = testdaemon.TokenMatch(fmt.Sprint("bob", n))
			testdaemon.ClientOf(cfg, "alice").Limits.MaxWatches = n + 1
			cfg.Policies[1].Rules[0].Verbs = []string{"get"}
			cfg.Policies[0].Rules = append(cfg.Policies[0].Rules, policy.Rule{Verbs: []string{"get"}, NonResourceURLs: []string{fmt.Sprint("/", n)}})
			cfg.Clients = slices.DeleteFunc(cfg.Clients, func(c config.Client) bool { return c.Name == "dave" && n%2 == 0 })
			cfg.Audit.File = r.Path(fmt.Sprint("audit", n))
		})
		alice.Watch.WantOpen(func() { watched.Send("ADDED", map[string]any{}) })
		alice.Tunnel.Echoes()
	}
	r.Loads(func() (*config.Configuration, error) { return nil, fmt.Errorf("bad") })
	if _, err := r.Daemon.Reload(t.Context()); err == nil {
		t.Error("a configuration that cannot be loaded was taken")
	}
	alice.Watch.WantOpen(func() { watched.Send("ADDED", map[string]any{}) })
	alice.Tunnel.Echoes()
	if got := r.Ask(t, "GET "+testdaemon.Pods+"/p HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.AliceToken)); got.Code == 401 || got.Code == 403 {
		t.Errorf("after a bad reload: %d", got.Code)
	}
}

// TestSharedReloadOfTheClientAuthorityCuts names another clientCAFile: what was
// opened with certificates of the previous authority ends.
func TestSharedReloadOfTheClientAuthorityCuts(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Servers[0].Watch(testdaemon.Pods, nil)
	_, watch := r.WatchWith(r.Certificate("alice"))
	r.File("other-clients.crt", string(fakeapi.NewCA(t).PEM))
	r.Reload(func(cfg *config.Configuration) { cfg.Listeners[1].TLS.ClientCAFile = r.Path("other-clients.crt") })
	if _, err := io.Copy(io.Discard, watch.Body); err != nil {
		t.Errorf("the watch goes on under an authority that is not in use: %v", err)
	}
}

// TestSharedAStaleCertificateIsRefusedBesideAToken keeps a connection whose client
// certificate is of an authority that is replaced: a token beside it, which is
// valid by itself, does not make up for it.
func TestSharedAStaleCertificateIsRefusedBesideAToken(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	get := testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost")
	w := r.Connect("tls", r.Certificate("alice"))
	w.Send(get)
	if got := w.Receive("GET"); got.Code != 200 {
		t.Fatalf("with the certificate: %d %s, want 200", got.Code, got.Body)
	}
	r.File("other-clients.crt", string(fakeapi.NewCA(t).PEM))
	r.Reload(func(cfg *config.Configuration) { cfg.Listeners[1].TLS.ClientCAFile = r.Path("other-clients.crt") })
	before := r.Received("GET " + testdaemon.Pods)
	w.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.BobToken)))
	if got := w.Receive("GET"); got.Code != 401 || !strings.Contains(got.Body, "connect again") {
		t.Errorf("with a stale certificate and a token: %d %s, want 401 and what to do", got.Code, got.Body)
	}
	w.Ended()
	if n := r.Received("GET "+testdaemon.Pods) - before; n != 0 {
		t.Errorf("%d requests reached the API server", n)
	}
}

// TestSharedReloadWithoutAnAuditFileSaysWhatItDid: where the audit file cannot
// be opened again, the new configuration is in force, and no log line says that
// the previous one is.
func TestSharedReloadWithoutAnAuditFileSaysWhatItDid(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	if err := os.Remove(r.Path("audit")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(r.Path("audit"), 0o700); err != nil {
		t.Fatal(err)
	}
	defer os.Remove(r.Path("audit")) // the daemon may have rescued the start's record, and must write it before it stops
	r.Reload(func(cfg *config.Configuration) { cfg.Clients = cfg.Clients[1:] })
	if got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.AliceToken)); got.Code != 401 {
		t.Errorf("the client that was removed: answer %d, want 401", got.Code)
	}
	if n := r.Logs.FilterMessageSnippet("keeping the previous configuration").Len(); n != 0 {
		t.Errorf("%d log lines say that the previous configuration is kept", n)
	}
	if n := r.Logs.FilterMessage("cannot reopen the audit log").Len(); n != 1 {
		t.Errorf("%d log lines about the audit log, want 1", n)
	}
}
