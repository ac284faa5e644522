package nextstart

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/reload/credscope"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestMain(m *testing.M) { os.Exit(testenv.Isolate(m).Run()) }

const configText = `apiVersion: kuberelay/v1alpha1
kind: Configuration
hostFile: DIR/host.yaml
clusters:
- {name: prod, kubeconfig: {path: DIR/cluster.kubeconfig}}
- {name: test, kubeconfig: {path: DIR/cluster.kubeconfig, context: second}}
credentials:
- {name: shared, exec: {command: DIR/plugin}}
- {name: minted, serviceAccountToken: {cluster: prod, credential: shared, namespace: a, serviceAccount: b}}
- {name: token, tokenFile: DIR/own.token}
- {name: pair, clientCertificate: {certFile: DIR/own.crt, keyFile: DIR/own.key}}
- {name: user, kubeconfig: {path: DIR/user.kubeconfig}}
issuers: [{name: unused, url: "https://127.0.0.1:1", audience: a, caFile: DIR/issuer.crt}]
webhook: {urlFile: DIR/webhook}
audit: {file: DIR/audit}
stateFile: DIR/state
gossip: {bindAddress: "127.0.0.1:7946", secretKeyFiles: [DIR/first.key, DIR/second.key]}
listeners:
- name: api
  address: 127.0.0.1:8443
  mode: shared
  identify: [bearer]
  advertiseURL: https://{host}:8443
  tls: {certFile: DIR/tls.crt, keyFile: DIR/tls.key}
`

const kubeconfigText = `current-context: first
contexts: [{name: first, context: {cluster: c, user: u}}, {name: second, context: {cluster: c, user: plugin}}]
clusters: [{name: c, cluster: {server: "https://127.0.0.1:1", certificate-authority: NAME.crt}}]
users:
- {name: u, user: {tokenFile: NAME.token}}
- {name: plugin, user: {exec: {command: DIR/login, apiVersion: client.authentication.k8s.io/v1beta1}}}
`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// install writes the configuration and its files. They are dated back, so that the checks' results are cached.
func install(t *testing.T, dir string) {
	files := map[string]string{
		"config.yaml": configText, "host.yaml": "{name: one.test, address: 127.0.0.1}", "webhook": "http://127.0.0.1:1/",
		"first.key": gossip.NewKey(), "second.key": gossip.NewKey(), "plugin": "", "login": "", "state": "", "audit": "",
	}
	for _, name := range []string{"cluster", "user", "own", "issuer", "tls"} {
		files[name+".token"] = "a-token"
		files[name+".kubeconfig"] = strings.ReplaceAll(kubeconfigText, "NAME", name)
		must(t, certify(dir, name, "one.test"))
	}
	for name, text := range files {
		if filepath.Ext(name) != ".key" { // a random key may contain the placeholder
			text = strings.ReplaceAll(text, "DIR", dir)
		}
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	all, _ := filepath.Glob(dir + "/*")
	for _, path := range all {
		must(t, os.Chmod(path, 0o700))
		must(t, os.Chtimes(path, time.Time{}, time.Unix(1e9, 0)))
	}
}

func certify(dir, name, host string) error {
	_, _, err := pki.NewAuthority("ca").Issue(name, pki.Server(host)).Write(dir, name)
	return err
}

// findings returns the kinds of the files that fail and the names of the rejected credentials, and whether they
// mean that a start fails.
func findings(c *Checker, cfg *config.Configuration, file string) (text string, preventsStart bool) {
	keeper := filestate.Keeper{Log: zap.NewNop(), Event: func(string) {}}
	keeper.Round(c.Check(cfg, file))
	var found []string
	for _, r := range keeper.Reports() {
		if r.Err != nil {
			found = append(found, r.What)
			preventsStart = preventsStart || r.What != "credential"
		}
	}
	for _, credential := range cfg.Credentials {
		if s := c.Describe([]admin.CredentialStatus{{Name: credential.Name}})[0]; s.FileError != "" {
			found = append(found, s.Name)
			preventsStart = preventsStart || s.PreventsStart
		}
	}
	return strings.Join(found, ", "), preventsStart
}

func TestTheChecksAgreeWithAStart(t *testing.T) {
	holds := func(text string) func(string) error {
		return func(path string) error { return os.WriteFile(path, []byte(text), 0o600) }
	}
	malformed := holds("a: [")
	writable := func(path string) error { return os.Chmod(path, 0o777) }
	otherName := func(path string) error { return certify(filepath.Dir(path), "tls", "two.test") }
	for name, c := range map[string]struct {
		files  string
		damage func(path string) error
		want   string
	}{
		"a kubeconfig is malformed":             {"cluster.kubeconfig", malformed, "kubeconfig"},
		"a kubeconfig is deleted":               {"cluster.kubeconfig", os.Remove, "kubeconfig"},
		"its token is empty":                    {"cluster.token", holds(""), "kubeconfig"},
		"its CA is malformed":                   {"cluster.crt", malformed, "kubeconfig"},
		"its second context's plugin is unsafe": {"login", writable, "kubeconfig"},
		"its plugin is not installed":           {"login", os.Remove, ""},
		"the host file is malformed":            {"host.yaml", malformed, "host file"},
		"the host has an uncertified name":      {"host.yaml", holds("{name: two.test, address: 127.0.0.1}"), "host file"},
		"the host has another address":          {"host.yaml", holds("{name: one.test, address: 127.0.0.2}"), ""},
		"a gossip key is empty":                 {"first.key", holds(""), "gossip key"},
		"two gossip keys are equal":             {"first.key second.key", holds(gossip.NewKey()), "gossip key"},
		"the webhook is malformed":              {"webhook", malformed, "webhook URL"},
		"an unused issuer's CA is empty":        {"issuer.crt", holds(""), "issuer CA"},
		"a certificate lacks the name":          {"tls.crt", otherName, "certificate"},
		"the state file is unsafe":              {"state", writable, "state file"},
		"the audit log is unsafe":               {"audit", writable, "audit log"},
		"a shared plugin is deleted":            {"plugin", os.Remove, "shared"},
		"one client's token is deleted":         {"own.token", os.Remove, "token"},
		"one client's token is unsafe":          {"user.token", writable, "credential, user"},
		"most credentials are malformed":        {"own.token own.crt user.kubeconfig", malformed, "token, pair, user"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			file := filepath.Join(dir, "config.yaml")
			install(t, dir)
			cfg, err := config.Load(file)
			must(t, err)
			var checker Checker
			expect := func(want string) {
				t.Helper()
				next, err := config.LoadLenient(file)
				if err == nil {
					err = errors.Join(credscope.CheckStart(next), next.Gossip.Check(t.Context()))
				}
				if got, preventsStart := findings(&checker, cfg, file); got != want || preventsStart != (err != nil) {
					t.Fatalf("found %q, want %q; a start is said to fail: %t, and returns %v", got, want, preventsStart, err)
				}
			}
			expect("")
			for name := range strings.FieldsSeq(c.files) {
				must(t, c.damage(filepath.Join(dir, name)))
			}
			expect(c.want)
			install(t, dir)
			expect("")
		})
	}
}
