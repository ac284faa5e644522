package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
)

const checkedKubeconfig = `apiVersion: v1
kind: Config
current-context: c
clusters: [{name: c, cluster: {server: "https://10.0.0.1:6443"}}]
users: [{name: u, user: {token: very-secret}}]
contexts: [{name: c, context: {cluster: c, user: u}}]
`

const checkedConfig = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: prod, kubeconfig: {path: DIR/kubeconfig}}
credentials:
- {name: broker, tokenFile: DIR/token}
policies:
- {name: p, rules: [{verbs: [get], nonResourceURLs: ["*"]}]}
clients:
- {name: alice, match: [{uid: 1001}], grants: [{cluster: prod, credential: broker, policy: p}]}
- {name: bob, match: [{uid: 1002}]}
listeners:
- {name: local, address: "127.0.0.1:8001", mode: shared, cluster: prod, identify: [uid]}
audit: {file: DIR/audit.log}
`

func checked(t *testing.T, change func(string) string, flags ...string) (result, string) {
	t.Helper()
	directory := t.TempDir()
	file := filepath.Join(directory, "config.yaml")
	for path, content := range map[string]string{
		file: change(strings.ReplaceAll(checkedConfig, "DIR", directory)), directory + "/kubeconfig": checkedKubeconfig, directory + "/token": "very-secret",
	} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return run(t, "kuberelay", append([]string{"check", "--config=" + file}, flags...)...), file
}

func TestCheckAgainstTheRunningProcess(t *testing.T) {
	o := newOperated(t, admin.Status{}, nil)
	withSocket := func(s string) string { return s + "admin: {controlSocket: " + o.socket + "}\n" }
	got, file := checked(t, withSocket, "--against-running")
	if want := file + ": ok, 1 cluster, 2 clients, 1 listener, but with 1 warning\nA reload changes nobody's permissions.\n"; got.code != 0 || got.stdout != want {
		t.Errorf("%+v, want %q", got, want)
	}
	more := func(s string) string { return strings.Replace(s, "uid: 1002", "uid: 1003", 1) }
	got, _ = checked(t, more, "--against-running", "--control-socket="+o.socket)
	if want := "\nA reload changes permissions:\n  bob: may now use cluster prod (policy p)\n"; got.code != 0 || !strings.HasSuffix(got.stdout, want) {
		t.Errorf("%+v, want %q", got, want)
	}
	if got, _ = checked(t, more, "--against-running", "--control-socket=/none"); got.code == 0 || !strings.Contains(got.stderr, "kuberelay is not running") {
		t.Errorf("%+v, want that it is not running", got)
	}
}

func TestCheckOfAGoodFile(t *testing.T) {
	got, file := checked(t, func(s string) string { return s })
	want := result{0, file + ": ok, 1 cluster, 2 clients, 1 listener, but with 1 warning\n", "warning: clients without a grant, which cannot do anything: bob\n"}
	if got != want {
		t.Errorf("check: %+v, want %+v", got, want)
	}
}

func TestCheckOfABadFile(t *testing.T) {
	got, file := checked(t, func(s string) string {
		return strings.NewReplacer("uid: 1002", "uid: one", "policy: p}", "policy: q}", "/token", "/tokens").Replace(s)
	})
	directory := filepath.Dir(file)
	want := result{
		1,
		file + ":6: credentials[0].tokenFile: stat " + directory + "/tokens: no such file or directory\n" +
			file + `:10: clients[0].grants[0].policy: there is no policy "q": did you mean p?` + "\n" +
			file + `:11: clients[1].match[0].uid: want a whole number, found the string "one"` + "\n",
		"error: 3 problems in " + file + "\n",
	}
	if got != want {
		t.Errorf("check: %+v\nwant %+v", got, want)
	}
}

func TestCheckOfNoFile(t *testing.T) {
	want := result{1, "/no/such/file: cannot be read: no such file or directory\n", "error: 1 problem in /no/such/file\n"}
	if got := run(t, "kuberelay", "check", "--config=/no/such/file"); got != want {
		t.Errorf("check: %+v, want %+v", got, want)
	}
	if got := run(t, "kuberelay", "check", "extra"); got.code != command.ExitUsage {
		t.Errorf("check extra: %+v, want exit code %d", got, command.ExitUsage)
	}
}

func TestSchemaIsPrinted(t *testing.T) {
	got := run(t, "kuberelay", "schema")
	var schema struct {
		Schema     string `json:"$schema"`
		Properties map[string]any
	}
	if err := json.Unmarshal([]byte(got.stdout), &schema); err != nil || got.code != 0 || got.stderr != "" {
		t.Fatalf("schema: %v, exit code %d, standard error %q", err, got.code, got.stderr)
	}
	if schema.Schema != "https://json-schema.org/draft/2020-12/schema" || schema.Properties["clients"] == nil {
		t.Errorf("schema: %q with %d properties, want a 2020-12 schema with clients", schema.Schema, len(schema.Properties))
	}
}

func TestCheckSaysWhenOnlyCredentialFilesFail(t *testing.T) {
	for kubeconfig, want := range map[string]bool{checkedKubeconfig: true, "": false} {
		dir := t.TempDir()
		write(t, dir+"/kubeconfig", kubeconfig)
		write(t, dir+"/config.yaml", strings.ReplaceAll(checkedConfig, "DIR", dir))
		r := run(t, "kuberelay", "check", "--config="+dir+"/config.yaml")
		if r.code != 1 || strings.Contains(r.stderr, "only credential files fail") != want {
			t.Errorf("%+v, want exit code 1, and the remark: %t", r, want)
		}
	}
}

func TestCheckSaysWhenCredentialsWouldStopAStart(t *testing.T) {
	const missing = "credentials:\n- {name: a, tokenFile: /none/a}\n- {name: b, tokenFile: /none/b}\n"
	for healthy, want := range map[string]bool{"- {name: c, exec: {command: /bin/sh}}\n": false, "": true} {
		got, _ := checked(t, strings.NewReplacer("credentials:\n", missing+healthy).Replace)
		if got.code != 1 || strings.Contains(got.stderr, "a start would fail") != want {
			t.Errorf("%+v, want exit code 1, and the remark: %t", got, want)
		}
	}
}

func TestCheckPreviewsAReloadDespiteAnUnusableFile(t *testing.T) {
	o := newOperated(t, admin.Status{}, nil)
	for file, want := range map[string]bool{"/token}": true, "/kubeconfig}": true, "kind: Configuration": false} {
		got, _ := checked(t, strings.NewReplacer(file, "/none}").Replace, "--against-running", "--control-socket="+o.socket)
		if got.code != 1 || strings.Contains(got.stdout, "A reload changes") != want {
			t.Errorf("%+v, want exit code 1, and the preview: %t", got, want)
		}
	}
}
