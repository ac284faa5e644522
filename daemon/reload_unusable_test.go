package daemon

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

const (
	leavingClient = `- {name: leaving, match: [{uid: 4001}]}
`
	configWithFiles = `apiVersion: kuberelay/v1alpha1
kind: Configuration
hostFile: DIR/host.yaml
clusters:
- {name: prod, kubeconfig: {path: DIR/prod.kubeconfig}}
- {name: test, kubeconfig: {path: DIR/test.kubeconfig}}
credentials:
- {name: own, tokenFile: DIR/own.token}
issuers:
- {name: corp, url: "https://127.0.0.1:1", audience: corp, caFile: DIR/corp.crt}
- {name: spare, url: "https://127.0.0.1:2", audience: spare, caFile: DIR/spare.crt}
clients:
` + leavingClient + `- {name: ann, match: [{oidc: {issuer: corp, value: ann}}]}
- {name: ci, match: [{oidc: {issuer: "https://127.0.0.1:3", audience: ci, caFile: DIR/ci.crt, value: job}}]}
webhook: {urlFile: DIR/webhook}
audit: {file: DIR/audit}
listeners:
- {name: api, address: "127.0.0.1:0", mode: shared, cluster: prod, identify: [bearer]}
`
	kubeconfigWithFiles = `current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: "https://127.0.0.1:1", certificate-authority: NAME.crt}}]
users: [{name: u, user: {tokenFile: NAME.token}}]
`
)

// installation is a directory with configWithFiles and the files that it names.
type installation struct {
	t    *testing.T
	dir  string
	logs *observer.ObservedLogs
}

func newInstallation(t *testing.T) *installation {
	in := &installation{t: t, dir: t.TempDir()}
	for _, name := range []string{"prod", "test", "own", "corp", "spare", "ci"} {
		_, _, err := pki.NewAuthority(name, pki.Until(time.Now().AddDate(1, 0, 0))).Write(in.dir, name)
		in.must(err)
		in.write(name+".token", "a-token")
		in.write(name+".kubeconfig", strings.ReplaceAll(kubeconfigWithFiles, "NAME", name))
	}
	in.write("webhook", "http://127.0.0.1:1/")
	in.write("host.yaml", "{name: one.test, address: 127.0.0.1}")
	in.write("config.yaml", configWithFiles)
	return in
}

func (in *installation) must(err error) {
	in.t.Helper()
	if err != nil {
		in.t.Fatal(err)
	}
}

func (in *installation) path(name string) string { return filepath.Join(in.dir, name) }

func (in *installation) write(name, content string) {
	in.must(os.WriteFile(in.path(name), []byte(strings.ReplaceAll(content, "DIR", in.dir)), 0o600))
}

// build returns a daemon that is not started, and so opens no connection.
func (in *installation) build() (*Daemon, error) {
	core, logs := observer.New(zap.InfoLevel)
	in.logs = logs
	o := Options{Log: zap.New(core), ConfigFile: in.path("config.yaml")}
	o.Load = func() (*config.Configuration, error) { return config.LoadForReload(o.ConfigFile) }
	cfg, err := o.Load()
	if err != nil {
		return nil, err
	}
	d, err := New(cfg, o)
	if err == nil {
		in.t.Cleanup(func() { _ = d.Stop(context.Background()) })
	}
	return d, err
}

var fileDamages = map[string]func(path string) error{
	"deleted":   os.Remove,
	"empty":     func(path string) error { return os.Truncate(path, 0) },
	"malformed": func(path string) error { return os.WriteFile(path, []byte("a: ["), 0o600) },
	"writable":  func(path string) error { return os.Chmod(path, 0o666) },
}

func TestAnUnusableFileDoesNotKeepARemovedClient(t *testing.T) {
	for _, file := range []string{"test.kubeconfig", "test.token", "test.crt", "own.token", "corp.crt", "spare.crt", "ci.crt", "webhook"} {
		for name, damage := range fileDamages {
			t.Run(file+" is "+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { removeClientDespite(t, file, damage) })
			})
		}
	}
}

func removeClientDespite(t *testing.T, file string, damage func(string) error) {
	in := newInstallation(t)
	d, err := in.build()
	in.must(err)
	d.life.loop(configWatchGuard, d.reloader.watchFiles)
	synctest.Wait()
	old := d.current.Load()
	login := &loginService{current: &d.current}
	logins := login.Logins()
	certificates := d.status.certificates()

	in.must(damage(in.path(file)))
	in.write("config.yaml", strings.Replace(configWithFiles, leavingClient, "", 1))
	synctest.Sleep(3 * filePoll)
	if d.clients.access.Load().Clients["leaving"] != nil {
		t.Fatalf("the client is still served: %v", d.reloader.state.Load().err)
	}
	if in.logs.FilterMessageSnippet("found unusable files").Len() != 1 {
		t.Errorf("the log has no warning: %v", in.logs.All())
	}
	changed, err := d.Reload(t.Context())
	if err != nil || !strings.Contains(fmt.Sprint(changed), file) {
		t.Errorf("the reload does not name the file: %q, %v", changed, err)
	}

	next := d.current.Load()
	if !slices.Equal(old.clusters, next.clusters) || !slices.Equal(old.access.Directory.Issuers(), next.access.Directory.Issuers()) {
		t.Error("a cluster or an issuer was replaced")
	}
	if diff := cmp.Diff(logins, login.Logins()) + cmp.Diff(certificates, d.status.certificates()); diff != "" {
		t.Errorf("the CAs have changed:\n%s", diff)
	}
	if _, err := in.build(); (err == nil) != (file == "own.token") {
		t.Errorf("a start: %v", err)
	}
}

func TestAnUnusableFileBlocksAChangeOfItsEntry(t *testing.T) {
	const changedEntry = "new or changed entry"
	for name, c := range map[string]struct{ deleted, before, after, want string }{
		"a mistyped path":    {"", "test.kubeconfig", "none", changedEntry},
		"a mistyped context": {"", "test.kubeconfig", "test.kubeconfig, context: none", changedEntry},
		"another webhook":    {"", "DIR/webhook", "DIR/none", changedEntry},
		"another issuer CA":  {"", "corp.crt", "none", changedEntry},
		"a renamed cluster":  {"test.token", "name: test", "name: new", changedEntry},
		"a new server":       {"test.token", "name: test", "name: test, servers: ['http://127.0.0.1:2']", changedEntry},
		"an issuer's URL":    {"corp.crt", "127.0.0.1:1", "127.0.0.1:4", changedEntry},
		"a match's issuer":   {"ci.crt", "127.0.0.1:3", "127.0.0.1:4", changedEntry},
		"an ambiguous match": {"corp.crt", "uid: 4001", "oidc: {issuer: corp, value: ann}", "must identify only one"},
	} {
		t.Run(name, func(t *testing.T) {
			in := newInstallation(t)
			d, err := in.build()
			in.must(err)
			old := d.current.Load()
			if c.deleted != "" {
				in.must(os.Remove(in.path(c.deleted)))
			}
			in.write("config.yaml", strings.Replace(configWithFiles, c.before, c.after, 1))
			if _, err := d.Reload(t.Context()); !strings.Contains(fmt.Sprint(err), c.want) || d.current.Load() != old {
				t.Errorf("%v, want a refusal with %q", err, c.want)
			}
		})
	}
}
