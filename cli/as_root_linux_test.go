//go:build slow

package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

const rootsConfig = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: DIR/kubeconfig}}]
credentials:
- {name: file, tokenFile: DIR/token}
- {name: plugin, exec: {command: DIR/plugin}}
policies: [{name: p, rules: [{verbs: [get], nonResourceURLs: ["*"]}]}]
clients: [{name: alice, match: [{uid: 1001}], grants: [{cluster: prod, credential: plugin, policy: p, impersonate: {user: alice}}]}]
listeners: [{name: local, address: "127.0.0.1:0", mode: shared, cluster: prod, identify: [uid]}]
admin: {controlSocket: DIR/admin.sock}
audit: {file: DIR/audit.jsonl}
`

func TestRootActsOnBehalfOfTheDaemonsUser(t *testing.T) {
	if os.Geteuid() != 0 {
		return // only root can run the daemon as another user
	}
	const uid = 61234
	dir, err := os.MkdirTemp("", "kr") // the user must be able to enter it
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	in := func(name string) string { return filepath.Join(dir, name) }
	write := func(name, text string, mode os.FileMode) {
		t.Helper()
		if err := errors.Join(os.WriteFile(in(name), []byte(strings.ReplaceAll(text, "DIR", dir)), mode), os.Chown(in(name), uid, uid), os.Chown(dir, uid, uid)); err != nil {
			t.Fatal(err)
		}
	}
	server := fakeapi.New(t, fakeapi.Options{})
	kubeconfig := server.Kubeconfig("secret")
	write("kubeconfig", strings.ReplaceAll(read(t, kubeconfig), filepath.Dir(kubeconfig), dir), 0o600)
	write("ca.crt", string(server.CAPEM), 0o600)
	write("token", "secret", 0o600)
	write("plugin", "#!/bin/sh\nid -u >> DIR/ran\nexit 1\n", 0o700)
	write("config.yaml", rootsConfig, 0o644)
	flag := "--config=" + in("config.yaml")
	asRoot := func(args ...string) result { return execute(t, programCommand(t, "kuberelay", append(args, flag)...)) }

	if r := asRoot("check"); r.code != 0 {
		t.Errorf("check of a healthy host: %+v", r)
	}
	if r := asRoot("doctor"); !strings.Contains(r.stdout, "✓ secret-files") || strings.Contains(r.stdout, "chown") {
		t.Errorf("doctor of healthy files: %+v", r)
	}
	asRoot("rbac", "--impersonation=legacy")
	if ran := read(t, in("ran")); strings.Count(ran, "61234\n") < 2 || strings.ReplaceAll(ran, "61234\n", "") != "" {
		t.Errorf("doctor and rbac have run the plugin as %q, want only as the daemon's user", ran)
	}

	generate := programCommand(t, "kuberelay", "gossip-key")
	key, err := os.Create(in("gossip.key"))
	if err != nil {
		t.Fatal(err)
	}
	defer key.Close()
	generate.Stdout = key
	err = generate.Run()
	if info, _ := key.Stat(); err != nil || info.Size() == 0 || info.Mode() != 0o600 || info.Sys().(*syscall.Stat_t).Uid != uid {
		t.Errorf("the new key: %+v, %v, want it to be the daemon's alone", info, err)
	}

	daemon, log := programCommand(t, "kuberelay", "serve", flag), &watched{}
	daemon.Path, daemon.Stdout, daemon.Stderr = "/proc/self/exe", log, log // the user cannot reach it by its path
	daemon.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
	if err := daemon.Start(); err != nil {
		t.Fatal(err)
	}
	defer daemon.Wait()
	defer daemon.Process.Kill()
	log.await(t, "Serving local")

	give := func(owner int, names ...string) {
		for _, name := range names {
			if err := os.Chown(in(name), owner, owner); err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range names {
			testdaemon.Eventually(t, fmt.Sprintf("the status to show that %s belongs to %d", name, owner), func() bool {
				lines, _, _ := strings.Cut(run(t, "kuberelay", "status", flag).stdout, "\nCLUSTER ")
				return strings.Contains(lines, "run chown 61234 "+in(name)) == (owner == 0)
			})
		}
	}
	give(0, "token", "ca.crt", "audit.jsonl")
	give(0, "kubeconfig")
	give(uid, "kubeconfig", "token", "ca.crt", "audit.jsonl")

	write("config.yaml", strings.Replace(rootsConfig, "name: alice", "name: bob", 1), 0o644)
	log.await(t, "configuration reloaded")
	if r := asRoot("reload"); !strings.Contains(r.stdout, "The last change was loaded") || !strings.Contains(r.stdout, "client bob added") {
		t.Errorf("reload after the daemon was quicker: %+v", r)
	}
}

// In a directory such as /tmp, anybody can leave a configuration that names them as the daemon's user.
func TestGossipKeyIsNotGivenToWhoeverLeftAConfiguration(t *testing.T) {
	if os.Geteuid() != 0 {
		return // only root can give a file away
	}
	const uid = 61234
	shared, theirs := t.TempDir(), t.TempDir()
	file, token := filepath.Join(shared, "config.yaml"), filepath.Join(theirs, "token")
	if err := errors.Join(
		os.Chmod(shared, os.ModeSticky|0o777), os.WriteFile(file, []byte(strings.ReplaceAll(rootsConfig, "DIR", theirs)), 0o644), os.WriteFile(token, nil, 0o600),
		os.Chown(file, uid, uid), os.Chown(token, uid, uid), os.Chown(theirs, uid, uid),
	); err != nil {
		t.Fatal(err)
	}
	key, err := os.Create(filepath.Join(shared, "gossip.key"))
	if err != nil {
		t.Fatal(err)
	}
	defer key.Close()
	generate := programCommand(t, "kuberelay", "gossip-key")
	generate.Stdout = key
	if err := generate.Run(); err != nil {
		t.Fatal(err)
	}
	if owner, _, _ := fileperm.Owner(key.Name()); owner != 0 || read(t, key.Name()) == "" {
		t.Errorf("the key belongs to the user %d or is empty, want it to be root's", owner)
	}
}
