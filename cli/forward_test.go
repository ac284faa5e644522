package cli

import (
	"bufio"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakepod"
)

func TestForwardOutlivesItsAPIServer(t *testing.T) {
	ca := fakeapi.NewCA(t)
	servers := []*fakeapi.Server{fakeapi.New(t, fakeapi.Options{CA: ca}), fakeapi.New(t, fakeapi.Options{CA: ca})}
	for _, s := range servers {
		fakepod.Echo(s)
	}
	cmd := programCommand(t, "kuberelay", "forward", "web", ":7", "-n", "shop", "--address=127.0.0.1",
		"--kubeconfig="+servers[0].Kubeconfig("token"), "--servers="+servers[1].URL)
	stderr := &watched{}
	cmd.Stderr = stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line, _ := bufio.NewReader(stdout).ReadString('\n')
	if !same(`^Forwarding from 127\.0\.0\.1:\d+ -> 7\n$`, line) || stderr.String() != "" {
		t.Fatalf("first line %q; stderr:\n%s", line, stderr)
	}
	echo := func() net.Conn {
		conn, err := net.Dial("tcp", strings.Fields(line)[2])
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		conn.SetDeadline(time.Now().Add(deadline))
		io.WriteString(conn, "ping\n")
		if got, err := bufio.NewReader(conn).ReadString('\n'); got != "ping\n" {
			t.Fatalf("echo %q, %v; stderr:\n%s", got, err, stderr)
		}
		return conn
	}
	open := echo()
	used := servers[0]
	if len(used.Requests("POST /api/v1/namespaces/shop/pods/web/portforward")) == 0 {
		used = servers[1]
	}
	used.Down()
	if _, err := io.ReadAll(open); err == nil || !strings.Contains(err.Error(), "reset") {
		t.Errorf("the open connection ended with %v, want a reset", err)
	}
	stderr.await(t, "pod/web: lost connection to pod web")
	echo()
	if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("after SIGINT: %v; stderr:\n%s", err, stderr)
	}
}

func TestForwardErrorsAreKubectls(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.Handle("GET /api/v1/namespaces/default/services/web", fakeapi.Status(404, "NotFound", `services "web" not found`, 0))
	const see = "\nSee 'kuberelay forward --help' for usage.\n"
	for args, want := range map[string]string{
		"":                                  "error: TYPE/NAME and list of ports are required for forward" + see,
		"svc/web 80":                        "Error from server (NotFound): services \"web\" not found\n",
		"web 80 --pod-running-timeout=0s":   "error: --pod-running-timeout must be higher than zero" + see,
		"web 80 --context=nope":             "error: context \"nope\" does not exist (the kubeconfig has: fake)\n",
		"web 80 --address=host.example.org": "error: --address: \"host.example.org\" is not a valid IP address or localhost\n",
	} {
		r := run(t, "kuberelay", append([]string{"forward", "--kubeconfig=" + s.Kubeconfig("token")}, strings.Fields(args)...)...)
		if r.code != 1 || r.stderr != want || r.stdout != "" {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q; want 1 and %q", args, r.code, r.stdout, r.stderr, want)
		}
	}
}

func TestForwardCompletesTypes(t *testing.T) {
	if r := run(t, "kuberelay", "__complete", "forward", "d"); !strings.HasPrefix(r.stdout, "deployment/\ndaemonset/\n:") {
		t.Errorf("completion %q", r.stdout)
	}
}
