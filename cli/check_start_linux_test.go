package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
)

// startError is why kuberelay serve does not start with a file.
func startError(t *testing.T, file string) error {
	t.Helper()
	cfg, err := config.Load(file)
	if err != nil {
		return err
	}
	d, err := daemon.New(cfg, daemon.Options{})
	if err != nil {
		return err
	}
	err = d.Start(t.Context())
	if err := d.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	return err
}

func TestCheckRefusesWhatServeDoesNotStartWith(t *testing.T) {
	const state, listener = "stateFile: DIR/file\n", "127.0.0.1:0"
	for name, c := range map[string]struct {
		file          string // the content of DIR/file
		before, after string // in the configuration; without before, after is appended
		want          string // "": both accept it
	}{
		"a state file saved on Windows":          {"\ufeff{\"version\": 1}\r\n", "", state, ""},
		"an empty state file":                    {"", "", state, ":15: stateFile: DIR/file: cannot read which clients are revoked"},
		"a state file of a later version":        {`{"version": 2}`, "", state, "version 2 is not supported"},
		"an audit log without a directory":       {"", "DIR/audit.log", "DIR/none/audit.log", ":14: audit.file: directory DIR/none: no such file or directory: create it"},
		"one that is off":                        {"", "DIR/audit.log", "DIR/none/audit.log, level: None", ""},
		"a control socket without one":           {"", "", "admin: {controlSocket: DIR/none/s}\n", "admin.controlSocket: directory DIR/none"},
		"a socket in the place of a file":        {"", listener, "unix://DIR/file", "listeners[0].address: DIR/file is not a socket"},
		"a socket":                               {"", listener, "unix://DIR/s", ""},
		"an admin address of another host":       {"", "", "admin: {address: \"192.0.2.1:9801\"}\n", "admin.address: cannot listen on 192.0.2.1:9801"},
		"a gossip key that is none":              {"secret", "", "gossip: {bindAddress: \"127.0.0.1:0\", secretKeyFiles: [DIR/file]}\n", "holds no key"},
		"a gossip address outside its networks":  {"MDEyMzQ1Njc4OWFiY2RlZvDx8vP09fb3+Pn6+/z9/v8=", "", "gossip: {bindAddress: \"127.0.0.1:0\", secretKeyFiles: [DIR/file],\n  allowedCIDRs: [192.0.2.0/24]}\n", ":16: gossip.allowedCIDRs: this node's own address"},
		"an authority of an issuer that is none": {"secret", "{uid: 1002}", "{oidc: {issuer: \"https://127.0.0.1:1\", audience: a, claim: sub, value: b, caFile: DIR/file}}", "has no certificate in PEM"},
		"a context without its cluster":          {strings.Replace(checkedKubeconfig, "{cluster: c", "{cluster: typo", 1), "DIR/kubeconfig", "DIR/file", `the cluster "typo" does not exist`},
	} {
		t.Run(name, func(t *testing.T) {
			dir, err := os.MkdirTemp("", "kr") // a socket's path is short
			if err != nil {
				t.Fatal(err)
			}
			defer os.RemoveAll(dir)
			text := strings.Replace(checkedConfig, "127.0.0.1:8001", listener, 1)
			if c.before == "" {
				text += c.after
			} else {
				text = strings.Replace(text, c.before, c.after, 1)
			}
			for name, content := range map[string]string{"config.yaml": text, "file": c.file, "token": "t", "kubeconfig": checkedKubeconfig} {
				content = strings.NewReplacer("DIR", dir, "10.0.0.1:6443", "127.0.0.1:1").Replace(content)
				if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			file := filepath.Join(dir, "config.yaml")
			got := run(t, "kuberelay", "check", "--config="+file)
			if (got.code == 0) != (c.want == "") || !strings.Contains(got.stdout, strings.ReplaceAll(c.want, "DIR", dir)) {
				t.Errorf("check: %+v, want %q", got, c.want)
			}
			if err := startError(t, file); (err == nil) != (c.want == "") {
				t.Errorf("serve: %v", err)
			}
		})
	}
}

func TestCheckReportsAnExposedListenerOnce(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "kubeconfig"), checkedKubeconfig)
	text := strings.NewReplacer("127.0.0.1:8001", "0.0.0.0:16444", "DIR", dir).Replace(checkedConfig)
	write(t, filepath.Join(dir, "config.yaml"), text)
	r := run(t, "kuberelay", "check", "--config", filepath.Join(dir, "config.yaml"))
	if !strings.Contains(r.stdout, "listeners[0].tls: is missing") || strings.Contains(r.stdout, "is bound to") {
		t.Errorf("check printed %q, want the missing tls, and no second line about the address", r.stdout)
	}
}
