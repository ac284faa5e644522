package user

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// odd has what systemd would split, unquote or expand.
const odd = `a "b" 'c' 100%h $HOME ${HOME} \n ; ü`

var address = regexp.MustCompile(`127\.0\.0\.1:\d+`)

// newLogin gives the owner kuberelay, kubectl and a kubeconfig, and logs the owner in.
func newLogin(t *testing.T) *login {
	t.Helper()
	l := &login{cgroup: newCgroup(t)}
	var err error
	l.root, err = os.MkdirTemp("", "kuberelay-user-")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(l.root)) })
	must(t, os.Chmod(l.root, 0o755))
	l.home, l.bin = filepath.Join(l.root, "home"), filepath.Join(l.root, odd)
	if out, err := exec.Command("go", "-C", "../../../..", "build", "-o", filepath.Join(l.bin, "kuberelay"), "./cmd/kuberelay").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	l.cluster, err = lab.Start(t.Context(), lab.Options{Servers: 1, Nodes: 1})
	must(t, err)
	t.Cleanup(func() { must(t, l.cluster.Close()) })
	must(t, l.cluster.CreatePod(t.Context(), "shell"))
	must(t, exec.Command("cp", l.cluster.Paths.Kubectl, filepath.Join(l.bin, "kubectl")).Run())
	must(t, exec.Command("cp", l.cluster.CAFile(), filepath.Join(l.bin, "ca.crt")).Run())
	for path, text := range map[string]string{
		filepath.Join(l.home, ".config/systemd/user/service.d/log.conf"): "[Service]\nStandardOutput=append:" + l.root + "/proxy.log\n",
		// Only the shell's PATH has this plugin.
		filepath.Join(l.bin, "plugin"): fmt.Sprintf(`#!/bin/sh
echo '{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": %q}}'`, l.cluster.Token("admin")),
		filepath.Join(l.bin, "config"): fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: %[1]q,
clusters: [{name: lab, cluster: {server: %[2]q, certificate-authority: %[3]q}}],
contexts: [{name: %[1]q, context: {cluster: lab, user: admin}}, {name: sso, context: {cluster: lab, user: person}}, {name: broken, context: {cluster: lab, user: lost}}],
users: [{name: admin, user: {exec: {apiVersion: client.authentication.k8s.io/v1, command: plugin, interactiveMode: IfAvailable}}},
  {name: lost, user: {client-certificate: /nonexistent, client-key: /nonexistent}},
  {name: person, user: {exec: {apiVersion: client.authentication.k8s.io/v1, command: kuberelay, interactiveMode: IfAvailable, args: [login, --issuer=https://127.0.0.1:1, --client-id=c]}}}]}`,
			odd, l.cluster.Servers[0].URL(), filepath.Join(l.bin, "ca.crt")),
	} {
		must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must(t, os.WriteFile(path, []byte(text), 0o755))
	}
	must(t, os.Mkdir(filepath.Join(l.home, ".kube"), 0o700))
	must(t, os.Symlink(filepath.Join(l.bin, "config"), filepath.Join(l.home, ".kube/config")))
	must(t, exec.Command("chown", "-R", owner, l.root).Run())
	t.Cleanup(func() {
		l.end(t)
		if t.Failed() {
			logs, _ := exec.Command("tail", "-n", "40", l.root+"/manager.log", l.root+"/proxy.log").CombinedOutput()
			t.Logf("%s", logs)
		}
	})
	l.begin(t)
	return l
}

// Each step continues from the previous one.
func TestAutostart(t *testing.T) {
	l := newLogin(t)
	step := func(name string, f func(*testing.T)) {
		if !t.Run(name, f) {
			t.FailNow()
		}
	}
	units := func(t *testing.T) string {
		return l.want(t, "", "find", l.home+"/.config", "-name", "kuberelay*")
	}
	pid := []string{"systemctl", "--user", "show", "--property=MainPID", "kuberelay-proxy@*.service"}
	var server string
	step("one command, and kubectl goes through the proxy", func(t *testing.T) {
		out := l.want(t, "It is the current context", "kuberelay", "autostart")
		if strings.Contains(out, "warning") {
			t.Error("the first request failed")
		}
		server = "http://" + address.FindString(out)
		l.want(t, "https://"+address.FindString(out), "kubectl", "config", "view", "--minify")
		l.want(t, "pod/shell", "kubectl", "get", "pods", "--output=name")
		l.want(t, "running", "kuberelay", "autostart", "--list")
	})
	step("exec and cp", func(t *testing.T) {
		l.want(t, "from the pod", "kubectl", "exec", "shell", "--", "echo", "from the pod")
		there := filepath.Join(t.TempDir(), "file") // commands in pods are processes on this machine
		l.want(t, "", "kubectl", "cp", "/usr/bin/env", "shell:"+there)
		l.want(t, "", "kubectl", "cp", "shell:"+there, l.home+"/back")
		l.want(t, "", "cmp", "/usr/bin/env", l.home+"/back")
	})
	step("attach", l.attaches)
	step("port-forward", l.forwards)
	step("other users, root and web pages are refused", func(t *testing.T) {
		for _, uid := range []string{stranger, "0"} {
			refusal := "this port is for user ID " + owner + " alone"
			l.refused(t, uid, refusal, "kubectl", "--kubeconfig=/dev/null", "--server="+server, "get", "--raw=/api")
			l.refused(t, uid, refusal, "kubectl", "--kubeconfig="+filepath.Join(l.bin, "config"), "get", "--raw=/api")
		}
		l.want(t, "APIVersions", "curl", "-fsS", server+"/api")
		l.refused(t, owner, "403", "curl", "-fsS", "-H", "Origin: https://example.org", server+"/api")
		l.refused(t, owner, "403", "curl", "-fsS", "-H", "Host: example.org", server+"/api")
	})
	step("the command again changes nothing, and the proxy runs on", func(t *testing.T) {
		before := l.want(t, "MainPID=", pid...) + units(t)
		l.want(t, strings.TrimPrefix(server, "http://"), "kuberelay", "autostart")
		if after := l.want(t, "MainPID=", pid...) + units(t); after != before {
			t.Errorf("before:\n%s\nafter:\n%s", before, after)
		}
	})
	step("after the next login, the first request starts it", func(t *testing.T) {
		l.end(t)
		// A cgroup with children cannot take a process.
		must(t, exec.Command("find", l.cgroup, "-mindepth", "1", "-depth", "-type", "d", "-delete").Run())
		l.begin(t)
		l.want(t, "starts at the first request", "kuberelay", "autostart", "--list")
		l.want(t, "pod/shell", "kubectl", "get", "pods", "--output=name")
	})
	step("killed, it is started again", func(t *testing.T) {
		before := l.want(t, "MainPID=", pid...)
		l.want(t, "", "systemctl", "--user", "kill", "--signal=KILL", "kuberelay-proxy@*.service")
		l.want(t, "pod/shell", "kubectl", "get", "pods", "--output=name")
		if l.want(t, "MainPID=", pid...) == before {
			t.Error("the process was not killed")
		}
	})
	step("a login that needs a person fails with advice", func(t *testing.T) {
		advice := " kuberelay login --kubeconfig=" + l.home + "/.kube/config --context=sso in a terminal"
		l.want(t, advice, "kuberelay", "autostart", "--context=sso")
		l.refused(t, owner, advice, "kubectl", "--context=sso-kuberelay", "get", "pods")
		if out := l.want(t, "503", "sh", "-c", `curl -si $(kubectl config view --minify --context=sso-kuberelay -o 'jsonpath={..server}' | sed s/https/http/)/api`); strings.Contains(out, "Retry-After") {
			t.Error("kubectl is told to wait and repeat the request")
		}
		l.want(t, "not logged in to https://127.0.0.1:1", "kuberelay", "logout", "--context=sso-kuberelay")
		l.want(t, "Removed", "kuberelay", "autostart", "--remove", "--context=sso")
	})
	step("a proxy that cannot start leaves nothing behind", func(t *testing.T) {
		before := units(t) + l.want(t, "", "kubectl", "config", "view")
		l.refused(t, owner, "does not start", "kuberelay", "autostart", "--context=broken")
		l.refused(t, owner, "systemd does not read units from", "env", "XDG_CONFIG_HOME="+l.home+"/.config/other", "kuberelay", "autostart", "--context=sso")
		l.refused(t, owner, "no systemd user manager responds", "env", "XDG_RUNTIME_DIR="+l.home, "kuberelay", "autostart", "--context=sso")
		if after := units(t) + l.want(t, "", "kubectl", "config", "view"); after != before {
			t.Errorf("before:\n%s\nafter:\n%s", before, after)
		}
	})
	step("without its context, it names that and is not restarted", func(t *testing.T) {
		const gone = "the kubeconfig has no context"
		l.want(t, "", "kubectl", "config", "rename-context", odd, "renamed")
		l.refused(t, owner, gone, "kubectl", "get", "pods")
		l.want(t, "", "systemctl", "--user", "restart", "kuberelay-proxy@*.service")
		before := l.want(t, "MainPID=", pid...)
		l.refused(t, owner, gone, "kubectl", "get", "pods")
		l.want(t, gone, "kuberelay", "autostart", "--list")
		l.want(t, "", "kubectl", "config", "rename-context", "renamed", odd)
		l.want(t, "pod/shell", "kubectl", "get", "pods", "--output=name")
		if after := l.want(t, "MainPID=", pid...); after != before {
			t.Errorf("%s has replaced %s", after, before)
		}
	})
	step("--all sets up every context that can work", func(t *testing.T) {
		l.refused(t, owner, "1 of 3 contexts failed", "kuberelay", "autostart", "--all")
		l.want(t, "starts at the first request", "kuberelay", "autostart", "--all", "--list")
	})
	step("--remove undoes it, and keeps the namespace", func(t *testing.T) {
		l.want(t, "", "kubectl", "config", "set-context", "--current", "--namespace=chosen")
		l.want(t, "Removed", "kuberelay", "autostart", "--all", "--remove")
		l.want(t, "namespace: chosen", "kubectl", "config", "view", "--minify")
		if left := units(t) + l.want(t, "", "systemctl", "--user", "list-units", "--all", "--no-legend", "kuberelay*"); left != "" {
			t.Errorf("left: %s", left)
		}
		l.want(t, l.cluster.Servers[0].URL(), "kubectl", "config", "view", "--minify")
		l.refused(t, owner, "connect", "curl", "-fsS", server+"/api")
	})
}

// lines starts a command of the owner, which runs until the test ends.
func (l *login) lines(t *testing.T, args ...string) <-chan string {
	t.Helper()
	cmd := l.command(t.Context(), owner, args...)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // killed
	lines := make(chan string, 1000)
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(out); s.Scan(); {
			lines <- s.Text()
		}
	}()
	return lines
}

func (l *login) attaches(t *testing.T) {
	const marker = "a line of the pod"
	lines := l.lines(t, "kubectl", "attach", "shell")
	eventually(t, func() error {
		for len(lines) > 0 {
			if strings.Contains(<-lines, marker) {
				return nil
			}
		}
		must(t, l.cluster.AppendLog(marker))
		return fmt.Errorf("kubectl attach has not printed %q", marker)
	})
}

func (l *login) forwards(t *testing.T) {
	c, err := net.Dial("tcp", address.FindString(<-l.lines(t, "kubectl", "port-forward", "pod/shell", ":7")))
	must(t, err)
	defer c.Close()
	must(t, c.SetDeadline(time.Now().Add(time.Minute)))
	_, err = io.WriteString(c, "echo\n")
	must(t, err)
	if back, err := bufio.NewReader(c).ReadString('\n'); back != "echo\n" {
		t.Errorf("the pod's echo server answered %q, %v", back, err)
	}
}
