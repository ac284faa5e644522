package cli

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

const realToken = "the-users-own-token"

// underRun is a kuberelay run with a shell script as its command.
type underRun struct {
	t      *testing.T
	cmd    *exec.Cmd
	tmp    string
	stdin  io.Closer
	stdout *bufio.Scanner
	stderr watched
}

func newRunCommand(t *testing.T, args ...string) (cmd *exec.Cmd, tmp string) {
	t.Helper()
	cmd, tmp = programCommand(t, "kuberelay", append([]string{"run"}, args...)...), t.TempDir()
	cmd.Env = append(cmd.Env, "TMPDIR="+tmp)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd, tmp
}

func startRun(t *testing.T, s *fakeapi.Server, script string, flags ...string) *underRun {
	t.Helper()
	s.RequireToken(realToken)
	r := &underRun{t: t}
	r.cmd, r.tmp = newRunCommand(t, append(flags, "--kubeconfig="+s.Kubeconfig(realToken), "sh", "-c", script)...)
	r.cmd.Stderr = &r.stderr
	r.stdin, _ = r.cmd.StdinPipe()
	out, _ := r.cmd.StdoutPipe()
	if err := out.(*os.File).SetReadDeadline(time.Now().Add(deadline)); err != nil {
		t.Fatal(err)
	}
	r.stdout = bufio.NewScanner(out)
	if err := r.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *underRun) line() string {
	r.t.Helper()
	if !r.stdout.Scan() {
		r.t.Fatalf("the command prints no further line (%v); standard error: %s", r.stdout.Err(), &r.stderr)
	}
	return r.stdout.Text()
}

// end closes the command's input, and checks that the run ends silently and leaves nothing behind.
func (r *underRun) end(want int) {
	r.t.Helper()
	r.stdin.Close()
	if code := exitCodeOf(r.t, r.cmd.Wait()); code != want || r.stderr.String() != "" {
		r.t.Errorf("exit code %d, standard error %q, want %d and none", code, &r.stderr, want)
	}
	wantEmpty(r.t, r.tmp)
}

func wantEmpty(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func askWith(t *testing.T, c *rest.Config, method, path string) (int, string) {
	t.Helper()
	client, err := rest.HTTPClientFor(c)
	if err != nil {
		t.Fatal(err)
	}
	req, _ := http.NewRequest(method, c.Host+path, nil)
	req.Close = true
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body)
}

func configOf(t *testing.T, kubeconfig string) *rest.Config {
	t.Helper()
	c, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	c.NextProtos = []string{"http/1.1"}
	return c
}

const (
	printKubeconfig = `echo "$KUBECONFIG"; cat; exit 7`
	shopPods        = "/api/v1/namespaces/shop/pods"
)

func TestRunLendsTheUsersRightsToItsTokenOnly(t *testing.T) {
	t.Parallel()
	s := fakeapi.New(t, fakeapi.Options{})
	s.Handle(shopPods, fakeapi.Text(200, "pods"))
	log := filepath.Join(t.TempDir(), "audit.jsonl")
	r := startRun(t, s, printKubeconfig, "--read-only", "-n", "shop", "--audit-log="+log)
	kubeconfig := r.line()
	if text := read(t, kubeconfig); strings.Contains(text, realToken) || !strings.Contains(text, "current-context: fake\n") || !strings.Contains(text, "namespace: shop\n") {
		t.Errorf("the command's kubeconfig:\n%s", text)
	}
	for _, tc := range []struct {
		name, method string
		change       func(*rest.Config)
		code         int
		want         string
	}{
		{"a read", "GET", func(*rest.Config) {}, 200, "pods"},
		{"a write", "DELETE", func(*rest.Config) {}, 403, "--read-only refuses deletecollection on pods"},
		{"another user", "GET", func(c *rest.Config) { c.Impersonate.UserName = "root" }, 403, "--read-only"},
		{"no token", "GET", func(c *rest.Config) { c.BearerToken = "" }, 401, ""},
		{"the real token", "GET", func(c *rest.Config) { c.BearerToken = realToken }, 401, ""},
	} {
		c := configOf(t, kubeconfig)
		tc.change(c)
		if code, body := askWith(t, c, tc.method, shopPods); code != tc.code || !strings.Contains(body, tc.want) {
			t.Errorf("%s: %d %s, want %d and %q", tc.name, code, body, tc.code, tc.want)
		}
	}
	address := strings.TrimPrefix(configOf(t, kubeconfig).Host, "https://")
	if !strings.HasPrefix(address, "127.0.0.1:") {
		t.Errorf("the listener is at %s", address)
	}
	r.end(7)
	if n, events := len(s.Requests(shopPods)), strings.Count(read(t, log), shopPods); n != 1 || events != 5 {
		t.Errorf("the API server got %d requests, and the audit log has %d, want 1 and 5", n, events)
	}
}

func TestRunWithoutNarrowingLeavesImpersonationAndRefusalsToTheCluster(t *testing.T) {
	t.Parallel()
	s := fakeapi.New(t, fakeapi.Options{})
	s.Handle(shopPods, fakeapi.Text(200, "pods"), fakeapi.Unauthorized())
	r := startRun(t, s, printKubeconfig)
	c := configOf(t, r.line())
	c.Impersonate.UserName = "bob"
	for _, want := range []int{200, 401} {
		if code, body := askWith(t, c, "GET", shopPods); code != want {
			t.Errorf("%d %s, want %d", code, body, want)
		}
	}
	r.end(7)
	if as := s.Await(shopPods, 1)[0].Header.Get("Impersonate-User"); as != "bob" {
		t.Errorf("the API server is asked as %q", as)
	}
}

func TestRunPrintsItsAccessLog(t *testing.T) {
	t.Parallel()
	s := fakeapi.New(t, fakeapi.Options{})
	s.Handle(shopPods, fakeapi.Text(200, "pods"))
	r := startRun(t, s, printKubeconfig, "--access-log")
	askWith(t, configOf(t, r.line()), "GET", shopPods)
	r.stdin.Close()
	if code := exitCodeOf(t, r.cmd.Wait()); code != 7 || !strings.Contains(r.stderr.String(), shopPods) {
		t.Errorf("exit code %d, standard error %q, want 7 and a line for the request", code, &r.stderr)
	}
}

func TestRunPassesEachSignalOnce(t *testing.T) {
	t.Parallel()
	// The shell waits for a cat that survives the group's signals. With read, dash would miss a signal that
	// arrives just before it blocks.
	const script = `
		trap '' INT TERM
		exec 3<&0
		cat <&3 >/dev/null 2>&1 &
		for s in INT TERM HUP USR1; do trap "echo $s" $s; done
		trap 'exit 3' USR2
		echo started
		until wait; do :; done`
	r := startRun(t, fakeapi.New(t, fakeapi.Options{}), script)
	r.line()
	pid := r.cmd.Process.Pid
	for _, tc := range []struct {
		to     int
		signal syscall.Signal
		name   string
	}{
		{pid, syscall.SIGINT, "INT"}, {-pid, syscall.SIGTERM, "TERM"}, {pid, syscall.SIGUSR1, "USR1"},
		{pid, syscall.SIGTERM, "TERM"}, {-pid, syscall.SIGINT, "INT"}, {pid, syscall.SIGUSR1, "USR1"},
	} {
		syscall.Kill(tc.to, tc.signal)
		if got := r.line(); got != tc.name {
			t.Fatalf("after %+v the command reports %s", tc, got)
		}
	}
	syscall.Kill(pid, syscall.SIGUSR2)
	if r.stdout.Scan() {
		t.Errorf("the command got a further %s", r.stdout.Text())
	}
	r.end(3)
}

func TestRunDiesOfTheInterruptThatKillsItsCommand(t *testing.T) {
	t.Parallel()
	r := startRun(t, fakeapi.New(t, fakeapi.Options{}), "kill -INT $$")
	r.end(-1)
	if s := r.cmd.ProcessState.Sys().(syscall.WaitStatus); s.Signal() != syscall.SIGINT {
		t.Errorf("%v, want SIGINT, so that a calling script stops", r.cmd.ProcessState)
	}
}

func TestAKilledRunLeavesNothingUsable(t *testing.T) {
	t.Parallel()
	r := startRun(t, fakeapi.New(t, fakeapi.Options{}), printKubeconfig)
	kubeconfig := r.line()
	r.cmd.Process.Kill()
	// The command still runs. Another child that is between fork and exec has the socket for a moment.
	address := strings.TrimPrefix(configOf(t, kubeconfig).Host, "https://")
	for end, tick := time.Now().Add(deadline), time.Tick(50*time.Millisecond); ; <-tick {
		c, err := net.DialTimeout("tcp", address, deadline)
		if errors.Is(err, syscall.ECONNREFUSED) {
			break
		}
		if err == nil {
			c.Close()
		}
		if time.Now().After(end) {
			t.Error("the port is still open")
			break
		}
	}
	r.stdin.Close()
	r.cmd.Wait()
	left, _ := filepath.Glob(filepath.Join(r.tmp, "*", "*"))
	for _, file := range left {
		if text, _ := os.ReadFile(file); strings.Contains(string(text), realToken) {
			t.Errorf("%s has the user's token", file)
		}
	}
}

func TestRunDoesNotStartItsCommandAfterBadInput(t *testing.T) {
	t.Parallel()
	s, down := fakeapi.New(t, fakeapi.Options{}), fakeapi.New(t, fakeapi.Options{})
	down.Down()
	good := "--kubeconfig=" + s.Kubeconfig(realToken)
	for _, tc := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{good, "--", "no-such-command"}, 127, `error: cannot run "no-such-command": executable file not found`},
		{[]string{good, "--", os.DevNull}, 126, `error: cannot run "/dev/null": permission denied`},
		{[]string{good, "--readonly"}, 2, "error: unknown flag: --readonly"},
		{[]string{good, "--only-namespaces="}, 2, "error: --only-namespaces is empty"},
		{[]string{good, "--as="}, 2, "error: --as is empty"},
		{[]string{good, "--rules="}, 2, "error: --rules is empty"},
		{[]string{good, "--only-namespaces=Shop"}, 1, "error: --only-namespaces: "},
		{[]string{good, "--context=absent"}, 1, `error: context "absent" does not exist`},
		{[]string{"--kubeconfig=" + down.Kubeconfig(realToken)}, 1, "error: echo was not started: no API server is usable; " + down.Addr + " is DOWN"},
	} {
		cmd, tmp := newRunCommand(t, append(tc.args, "echo", "started")...)
		if r := execute(t, cmd); r.code != tc.code || r.stdout != "" || !strings.Contains(r.stderr, tc.want) {
			t.Errorf("%q: %+v, want %d and %q", tc.args[1:], r, tc.code, tc.want)
		}
		wantEmpty(t, tmp)
	}
}

func TestRunStartsTheUsersShell(t *testing.T) {
	t.Parallel()
	cmd, _ := newRunCommand(t, "--kubeconfig="+fakeapi.New(t, fakeapi.Options{}).Kubeconfig(realToken))
	cmd.Env, cmd.Stdin = append(cmd.Env, "SHELL=cat"), strings.NewReader("typed")
	if r := execute(t, cmd); r != (result{0, "typed", ""}) {
		t.Errorf("%+v, want what was typed", r)
	}
}
