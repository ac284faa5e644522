//go:build wine || windows

package windows

import (
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakepod"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

func TestAFailover(t *testing.T) {
	ca := fakeapi.NewCA(t)
	servers := map[string]*fakeapi.Server{"a": fakeapi.New(t, fakeapi.Options{CA: ca}), "b": fakeapi.New(t, fakeapi.Options{CA: ca})}
	for name, s := range servers {
		s.Handle(pods, fakeapi.Text(http.StatusOK, name))
	}
	p := start(t, "", "proxy", "--port=0", "--discover-servers=false", kubeconfig(t, servers["a"]), "--servers="+servers["b"].URL)
	address, err := p.Address(patient(t), launch.Proxy)
	check(t, err)
	logged := func(words ...string) {
		t.Helper()
		_, err := p.Stderr.Await(patient(t), func(line string) bool {
			return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(line, word) })
		})
		check(t, err)
	}
	get := func() string {
		t.Helper()
		resp, err := http.Get("http://" + address + pods)
		check(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("%s %s, %v", resp.Status, body, err)
		}
		return string(body)
	}
	for _, s := range servers {
		logged(s.Addr, "READY")
	}
	used := get()
	servers[used].Down()
	for range 20 {
		if get() == used {
			t.Fatal("the server that is down has answered")
		}
	}
	logged(servers[used].Addr, `"connection refused`) // kuberelay's words; Windows has others
}

// Nothing reads an idle HTTP/1.1 connection, so its end is seen only if the pool looks for it.
func TestAWriteDoesNotUseAConnectionThatTheServerHasClosed(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{HTTP1Only: true})
	s.Handle(pods, fakeapi.Text(http.StatusCreated, "created"))
	address, err := start(t, "", "proxy", "--port=0", "--discover-servers=false", kubeconfig(t, s)).Address(patient(t), launch.Proxy)
	check(t, err)
	const writes = 10
	for i := range writes {
		resp, err := http.Post("http://"+address+pods, "application/json", strings.NewReader("{}"))
		check(t, err)
		body, _ := io.ReadAll(resp.Body)
		if resp.Body.Close(); resp.StatusCode != http.StatusCreated {
			t.Errorf("write %d: %s %s", i, resp.Status, body)
		}
		s.CutConnections()
	}
	if _, accepted := s.Connections(); accepted < writes || len(s.Requests(pods)) != writes {
		t.Errorf("%d writes have arrived on %d connections, want %d, each on a new one", len(s.Requests(pods)), accepted, writes)
	}
}

func TestRunStartsAShellUnlessItHasNoInput(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	shell := command(t, program(), "run", kubeconfig(t, s), "--read-only")
	shell.Stdin = strings.NewReader("echo %KUBERELAY_RUN%& exit 7\r\n") // Wine's cmd reads only one line of a pipe
	if out, err := shell.CombinedOutput(); shell.ProcessState.ExitCode() != 7 || !strings.Contains(string(out), "fake --read-only") {
		t.Errorf("%v, want the shell's exit code 7, and the limits:\n%s", err, out)
	}
	if out, err := command(t, program(), "run", kubeconfig(t, s)).CombinedOutput(); err == nil || !strings.Contains(string(out), "a shell would have no input") {
		t.Errorf("with NUL as input: %v\n%s", err, out)
	}
}

func TestAForwardedPort(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	fakepod.Echo(s)
	line, err := start(t, "", "forward", kubeconfig(t, s), "--namespace=shop", "--address=127.0.0.1", "web", ":80").Stdout.Line(patient(t), 0)
	check(t, err)
	address, _, _ := strings.Cut(strings.TrimPrefix(line, "Forwarding from "), " ")
	c, err := net.Dial("tcp", address)
	check(t, err)
	defer c.Close()
	_, err = io.WriteString(c, "ping")
	check(t, err)
	check(t, c.(*net.TCPConn).CloseWrite())
	if echo, err := io.ReadAll(c); err != nil || string(echo) != "ping" {
		t.Errorf("got %q, %v, want the echo and a clean end", echo, err)
	}
}
