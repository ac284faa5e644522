package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// test/systemd/user has the command with a real systemd.
func TestAutostartSaysWhatItDid(t *testing.T) {
	home := t.TempDir()
	file := filepath.Join(home, "kubeconfig")
	write(t, file, `{apiVersion: v1, kind: Config, current-context: prod,
clusters: [{name: c, cluster: {server: "https://127.0.0.1:1"}}], contexts: [{name: prod, context: {cluster: c}}]}`)
	if err := os.WriteFile(filepath.Join(home, "systemctl"), []byte("#!/bin/sh\necho \"$XDG_CONFIG_HOME/systemd/user/$5\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		args, want string
		code       int
	}{
		{"autostart --list", "No proxy is set up", 0},
		{"autostart", "It is the current context", 0},
		{"autostart", "warning: the proxy runs, but its first request failed", 0},
		{"autostart --list", "prod-kuberelay  127.0.0.1:", 0},
		{"login", `context "prod" of the kubeconfig does not use kuberelay login`, exitFailure},
		{"autostart --list --remove", "--list goes with no other flag\n", exitUsage},
		{"autostart --remove --port=1", "error: --remove does not go with --port", exitUsage},
		{"autostart --port=70000", "--port", exitUsage},
		{"autostart --remove", `Removed context "prod-kuberelay"`, 0},
		{"autostart --remove", `Nothing is set up: context "prod"`, 0},
		{"proxy --socket-activation", "systemd has passed no socket", exitFailure},
		{"proxy --socket-activation --port=1", "leave out --address, --port", exitFailure},
	} {
		cmd := command(t, "kuberelay", strings.Fields(step.args)...)
		cmd.Env = append(cmd.Env, "PATH="+home, "XDG_CONFIG_HOME="+home, "KUBECONFIG="+file)
		r := execute(t, cmd)
		if r.code != step.code || !strings.Contains(r.stdout+r.stderr, step.want) {
			t.Errorf("%s: %+v, want %d and %q", step.args, r, step.code, step.want)
		}
	}
}
