package cli

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// test/lab/systemd/user has the command with a real systemd.
func TestAutostartSaysWhatItDid(t *testing.T) {
	home := t.TempDir()
	file := filepath.Join(home, "kubeconfig")
	write(t, file, `{apiVersion: v1, kind: Config, current-context: prod,
clusters: [{name: c, cluster: {server: "https://127.0.0.1:1"}}], users: [{name: lost, user: {tokenFile: /nonexistent}}],
contexts: [{name: prod, context: {cluster: c}}, {name: dev, context: {cluster: c}}, {name: lost, context: {cluster: c, user: lost}}]}`)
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
		{"login", `context "prod" of the kubeconfig does not use kuberelay login`, command.ExitFailure},
		{"autostart --list --remove", "--list goes with no other flag but --all\n", command.ExitUsage},
		{"autostart --remove --port=1", "error: --remove does not go with --port", command.ExitUsage},
		{"autostart --port=70000", "--port", command.ExitUsage},
		{"autostart --remove", `Removed context "prod-kuberelay"`, 0},
		{"autostart --remove", `Nothing is set up: context "prod"`, 0},
		{"autostart --all --context=prod", "--all does not go with --context or --port", command.ExitUsage},
		{"autostart --all", `warning: context "lost" stays as it was`, command.ExitFailure},
		{"autostart --all --list", "dev-kuberelay", 0},
		{"doctor --context=prod-kuberelay", `to the context "prod", which is examined here`, command.ExitFailure},
		{"doctor --context=prod-kuberelay", "context prod, 127.0.0.1:1\n", command.ExitFailure},
		{"autostart --all --remove", "Removed context \"dev-kuberelay\" and its proxy.\nRemoved context \"prod-kuberelay\"", 0},
		{"autostart --all --remove", "Nothing is set up", 0},
		{"proxy --socket-activation", "systemd has passed no socket", command.ExitFailure},
		{"proxy --socket-activation --all-users", "leave out --all-users", command.ExitFailure},
		{"proxy --socket-activation --port=1", "leave out --address, --port", command.ExitFailure},
	} {
		cmd := programCommand(t, "kuberelay", strings.Fields(step.args)...)
		cmd.Env = append(cmd.Env, "PATH="+home, "XDG_CONFIG_HOME="+home, "KUBECONFIG="+file)
		r := execute(t, cmd)
		if r.code != step.code || !strings.Contains(r.stdout+r.stderr, step.want) {
			t.Errorf("%s: %+v, want %d and %q", step.args, r, step.code, step.want)
		}
	}
}

// The test plays systemd, with the unit's command line.
func TestAServiceWithoutItsContextAnswersAndRecovers(t *testing.T) {
	t.Parallel()
	api, file := fakeapi.New(t, fakeapi.Options{Plain: true}), filepath.Join(t.TempDir(), "kubeconfig")
	api.Handle("GET /name", fakeapi.Text(200, "served"))
	name := func(context string) {
		write(t, file, fmt.Sprintf(`{apiVersion: v1, kind: Config, contexts: [{name: %s, context: {cluster: c}}], clusters: [{name: c, cluster: {server: %q}}]}`, context, api.URL))
	}
	name("renamed")
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	inherited, err := socket.(*net.TCPListener).File()
	if err != nil {
		t.Fatal(err)
	}
	defer inherited.Close()
	cmd := programCommand(t, "kuberelay", "proxy", "--socket-activation", "--context=work", "--kubeconfig="+file)
	cmd.Args = append([]string{"sh", "-c", `LISTEN_PID=$$ LISTEN_FDS=1 exec "$@"`, "sh", cmd.Path}, cmd.Args[1:]...)
	stderr := &watched{}
	cmd.Path, cmd.ExtraFiles, cmd.Stderr = "/bin/sh", []*os.File{inherited}, stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	}()
	const gone = `the kubeconfig has no context \"work\": add it again, or run: kuberelay autostart --remove --context=work`
	for _, step := range []struct {
		change func()
		code   int
		want   string
	}{
		{func() {}, http.StatusServiceUnavailable, gone},
		{func() { write(t, file, "{token: s3cret") }, http.StatusServiceUnavailable, "to see why, run: kubectl --kubeconfig=" + file + " --context=work version"},
		{func() { name("work") }, http.StatusOK, "served"},
		{func() { name("renamed") }, http.StatusServiceUnavailable, gone},
		{func() { _ = os.Remove(file) }, http.StatusServiceUnavailable, gone},
		{func() { name("work") }, http.StatusOK, "served"},
	} {
		step.change()
		if response, body := fetchFrom(t, socket.Addr().String(), "/name"); response.StatusCode != step.code || !strings.Contains(body, step.want) || response.Header.Get("Retry-After") != "" {
			t.Fatalf("%s %v %s, want %d with %s and no Retry-After\n%s", response.Status, response.Header, body, step.code, step.want, stderr)
		}
	}
	if strings.Contains(stderr.String(), "s3cret") {
		t.Errorf("the log quotes the kubeconfig: %s", stderr)
	}
}

func TestAFailingPluginIsReportedWithTheCommandThatLogsIn(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "kube config")
	write(t, file, `{apiVersion: v1, kind: Config, current-context: my work, clusters: [{name: c, cluster: {server: "https://127.0.0.1:1"}}],
contexts: [{name: my work, context: {cluster: c, user: u}}],
users: [{name: u, user: {exec: {apiVersion: client.authentication.k8s.io/v1beta1, command: /bin/sh, args: [-c, "echo s3cret; echo s3cret >&2; exit 7"]}}}]}`)
	for want, p := range map[string]*servingProcess{
		"kubectl --kubeconfig='" + file + "' --context='my work' version":        serveWith(t, "--port=0", "--kubeconfig="+file),
		"KUBECONFIG='" + file + "' kubectl --context='my work' --user=u version": serveIn(t, []string{"KUBECONFIG=" + file}, "--port=0", "--user=u"),
	} {
		want = "exec plugin /bin/sh failed: exit code 7; to see its output and log in, run: " + want
		response, body := fetchFrom(t, p.address, "/api")
		if response.StatusCode != http.StatusServiceUnavailable || response.Header.Get("Retry-After") != "" || !strings.Contains(body, want) {
			t.Errorf("%s %v %s, want 503 with %s and no Retry-After", response.Status, response.Header, body, want)
		}
		p.signal(syscall.SIGTERM)
		if all := body + p.wait().stderr; strings.Contains(all, "s3cret") {
			t.Errorf("the plugin's output is shown: %s", all)
		}
	}
}
