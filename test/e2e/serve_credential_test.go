package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestServeCredentials calls the cluster with each kind of credential, and
// checks the user in the API server's audit log.
func TestServeCredentials(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check(t, cluster.CreateServiceAccount(ctx, "robot", "system:aggregate-to-view"))
	dir := t.TempDir()
	plugin := filepath.Join(dir, "plugin")
	script(t, plugin, `printf '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"%s"}}' "$TOKEN"`)

	var c setup
	want := map[string]string{} // user in the cluster, by client
	all := people(t, "of-certificate", "of-exec", "of-kubeconfig", "of-request")
	add := func(p *person, credential, user string) {
		c.credentials = append(c.credentials, credential)
		c.clients = append(c.clients, p.clientWith(p.name, "", "reader"))
		want[p.name] = user
	}
	add(all[0], certificateCredential(t, all[0].name, "dora", "dev"), "dora")
	add(all[1], fmt.Sprintf("{name: %s, exec: {command: %s, env: {TOKEN: %q}}}", all[1].name, plugin, cluster.Token("alice")), "alice")
	add(all[2], fmt.Sprintf("{name: %s, kubeconfig: {path: %s, context: lab}}", all[2].name, cluster.UserKubeconfig("bob", 1)), "bob")
	c.credentials = append(c.credentials, certificateCredential(t, "minter", "minter", "system:masters"))
	add(all[3], fmt.Sprintf("{name: %s, serviceAccountToken: {credential: minter, cluster: lab, namespace: default, serviceAccount: robot, ttl: 10m}}", all[3].name),
		"system:serviceaccount:default:robot")
	s := startServe(t, c)
	r := s.record()
	for _, p := range all {
		as := s.byToken(p)
		code, header, body, err := as.request("GET", "/api/v1/namespaces/default/pods", "")
		if err != nil || code != 200 || !strings.Contains(string(body), "PodList") {
			t.Errorf("%s: HTTP %d %v %.300s", p.name, code, err, body)
			continue
		}
		if e := r.server(header.Get("Audit-Id")); e.User.Username != want[p.name] || e.ImpersonatedUser != nil {
			t.Errorf("%s reached the API server as %+v for %+v, want %s", p.name, e.User, e.ImpersonatedUser, want[p.name])
		}
		if own := r.own(header.Get("Audit-Id")); own.User.Username != p.name || own.Annotations["kuberelay/credential"] != p.name {
			t.Errorf("kuberelay has on record %+v, want client and credential %s", own, p.name)
		}
	}
}

// TestServeHungPluginHurtsItsOwnClientOnly uses a plugin that does not answer. Another client is
// served while it runs. After its timeout, it must be killed with all of its child processes.
func TestServeHungPluginHurtsItsOwnClientOnly(t *testing.T) {
	all := people(t, "waiting", "killed", "alice")
	dir := t.TempDir()
	plugin := filepath.Join(dir, "plugin")
	// The plugin and its child run as long as the file with their process IDs exists.
	script(t, plugin, `echo >> "$PIDS"; while [ -e "$PIDS" ]; do sleep 0.1; done & echo $$ $! >> "$PIDS"; wait`)
	const timeout = 2 * time.Second
	c := setup{clients: []string{all[2].client("reader")}}
	for i, limit := range []time.Duration{3 * waitLimit, timeout} {
		name := all[i].name
		c.credentials = append(c.credentials, fmt.Sprintf("{name: slow-%s, exec: {command: %s, env: {PIDS: %s}, timeout: %s}}", name, plugin, filepath.Join(dir, name), limit))
		c.clients = append(c.clients, all[i].clientWith("slow-"+name, "", "reader"))
	}
	s := startServe(t, c)
	waiting, killed, alice := s.byToken(all[0]), s.byToken(all[1]), s.byToken(all[2])
	const pods = "/api/v1/namespaces/default/pods"
	refused := func(r *relay) {
		code, _, body, err := r.request("GET", pods, "")
		if err != nil || code != 503 || !strings.Contains(string(body), "cannot obtain a credential") || strings.Contains(string(body), "slow") {
			t.Errorf("the client of the hung plugin: HTTP %d %v %s, want 503 that names no credential", code, err, body)
		}
	}
	var running []int
	started := func(name string) bool {
		text, _ := os.ReadFile(filepath.Join(dir, name)) // may not exist yet
		running = make([]int, 2)
		_, err := fmt.Sscan(string(text), &running[0], &running[1])
		return err == nil
	}

	t.Run("others are served meanwhile", func(t *testing.T) {
		var request sync.WaitGroup
		request.Go(func() { refused(waiting) })
		defer request.Wait()
		defer os.Remove(filepath.Join(dir, "waiting"))
		await(t, "start of the plugin", func() bool { return started("waiting") })
		for range 10 {
			if code, _, body, err := alice.request("GET", pods, ""); err != nil || code != 200 {
				t.Fatalf("alice, while the plugin hangs: HTTP %d %v %s", code, err, body)
			}
		}
		if !runs(running[0]) || !runs(running[1]) {
			t.Error("alice was answered only after the plugin had ended")
		}
	})
	t.Run("it is killed", func(t *testing.T) {
		// On a busy machine, a run may be killed before it has written anything.
		await(t, "start of the plugin", func() bool {
			begun := time.Now()
			refused(killed)
			measured(t, "the hung plugin's client was answered", time.Since(begun), timeout+2*time.Second)
			return started("killed")
		})
		await(t, "end of the plugin's processes", func() bool { return !slices.ContainsFunc(running, runs) })
	})
}

// script writes an executable shell script.
func script(t *testing.T, path, body string) {
	t.Helper()
	check(t, os.WriteFile(path, []byte("#!/bin/sh\n"+body+"\n"), 0o700))
}

// runs reports whether a process exists and is not a zombie, whose parent may
// not have waited for it yet.
func runs(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return false
	}
	// The state follows the command name: proc_pid_stat(5).
	_, rest, _ := strings.Cut(string(stat), ") ")
	return !strings.HasPrefix(rest, "Z") && !strings.HasPrefix(rest, "X")
}
