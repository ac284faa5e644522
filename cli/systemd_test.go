package cli

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/process"
	"github.com/kuberelay/kuberelay/internal/testing/fakemanager"
)

// messages receives what a process tells its service manager: the first line of
// each message.
func messages(t *testing.T) (socket string, next func() string) {
	manager := fakemanager.Listen(t)
	return manager.Socket, func() string {
		t.Helper()
		first, _, _ := strings.Cut(manager.Next(), "\n")
		return first
	}
}

func TestServeTellsTheServiceManager(t *testing.T) {
	directory := t.TempDir()
	config := filepath.Join(directory, "config.yaml")
	for path, content := range map[string]string{
		config: strings.ReplaceAll(strings.Replace(checkedConfig, "127.0.0.1:8001", "127.0.0.1:0", 1), "DIR", directory),
		// Nobody answers there: clusters are no reason not to be ready.
		directory + "/kubeconfig": strings.Replace(checkedKubeconfig, "10.0.0.1:6443", "127.0.0.1:1", 1),
		directory + "/token":      "secret",
	} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	socket, next := messages(t)
	cmd := programCommand(t, "kuberelay", "serve", "--config="+config)
	cmd.Env = append(cmd.Env, "NOTIFY_SOCKET="+socket, "WATCHDOG_USEC=600000")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	const feed = "WATCHDOG=1"
	other := func() string {
		for {
			if m := next(); m != feed {
				return m
			}
		}
	}
	got := []string{other(), other()}
	for next() != feed { // and what is told of the cluster
	}
	for _, step := range []struct {
		signal syscall.Signal
		hear   int
	}{{syscall.SIGHUP, 2}, {syscall.SIGTERM, 2}} {
		if err := cmd.Process.Signal(step.signal); err != nil {
			t.Fatal(err)
		}
		for range step.hear {
			got = append(got, other())
		}
	}
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	audit, err := os.ReadFile(directory + "/audit.log")
	if err != nil || strings.Count(string(audit), "\n") != 2 ||
		!strings.Contains(string(audit), `"cause":"start"`) || !strings.Contains(string(audit), `"verb":"reload"`) {
		t.Errorf("the audit log (%v), want the start and the reload alone, and none of the watchdog's requests:\n%s", err, audit)
	}
	want := []string{"READY=1", "STATUS=0/1 API servers ready", "RELOADING=1", "READY=1", "STOPPING=1", "STATUS=Stopping: requests in flight have 10s to end"}
	if !slices.Equal(got, want) {
		t.Errorf("heard %q, want %q", got, want)
	}
}

func TestServeLeavesTheReasonOfItsEnd(t *testing.T) {
	socket, next := messages(t)
	cmd := programCommand(t, "kuberelay", "serve", "--config=/no/such/file")
	cmd.Env = append(cmd.Env, "NOTIFY_SOCKET="+socket)
	if got := execute(t, cmd); got.code != command.ExitFailure {
		t.Errorf("exit code %d, want %d", got.code, command.ExitFailure)
	}
	if got, want := next(), "STATUS=error: /no/such/file: cannot be read: no such file or directory; kuberelay init writes a first configuration"; got != want {
		t.Errorf("heard %q, want %q", got, want)
	}
	var m process.ServiceManager // without one
	m.Died(errors.New("x"))
}
