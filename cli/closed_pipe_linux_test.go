package cli

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakepod"
	"github.com/kuberelay/kuberelay/internal/testing/port"
)

// closedPipe returns a pipe whose reader has ended.
func closedPipe(t *testing.T) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Close() })
	r.Close()
	return w
}

func wantSIGPIPE(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if err := cmd.Run(); cmd.ProcessState == nil || cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGPIPE {
		t.Errorf("it has ended with %v, want SIGPIPE", err)
	}
}

// configWithAuditFile returns the --config flag of a daemon.
func configWithAuditFile(t *testing.T, kubeconfig, auditFile string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "config.yaml")
	text := fmt.Sprintf(`{apiVersion: kuberelay/v1alpha1, kind: Configuration, audit: {file: %q}, clusters: [{name: prod, kubeconfig: {path: %q}}],
listeners: [{name: local, address: %q, mode: shared, cluster: prod, identify: [bearer]}]}`, auditFile, kubeconfig, port.Reserve(t))
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return "--config=" + file
}

// Each command logs while it starts.
func TestCommandsThatServeOutliveTheReaderOfTheirLog(t *testing.T) {
	t.Parallel()
	s := fakeapi.New(t, fakeapi.Options{})
	fakepod.Echo(s)
	kubeconfig := s.Kubeconfig("token")
	flags := " --log-level=debug --kubeconfig=" + kubeconfig
	for name, c := range map[string]struct {
		args, firstLine string
		code            int
	}{
		"proxy":   {"--port=0" + flags, "Starting to serve", 0},
		"forward": {"web :7 -n shop --address=127.0.0.1" + flags, "Forwarding from", 0},
		"run":     {flags + " -- yes", "y", 128 + int(syscall.SIGTERM)},
		"serve":   {configWithAuditFile(t, kubeconfig, filepath.Join(t.TempDir(), "audit")), "Serving local", 0},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := programCommand(t, "kuberelay", strings.Fields(name+" "+c.args)...)
			cmd.Stderr = closedPipe(t)
			stdout, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			line, _ := bufio.NewReader(stdout).ReadString('\n')
			cmd.Process.Signal(syscall.SIGTERM)
			if err := cmd.Wait(); exitCodeOf(t, err) != c.code || !strings.HasPrefix(line, c.firstLine) {
				t.Errorf("it has printed %q, and ended with %v", line, err)
			}
		})
	}
}

func TestServeEndsWithTheCollectorOfItsLogAndAuditLog(t *testing.T) {
	t.Parallel()
	cmd := programCommand(t, "kuberelay", "serve", configWithAuditFile(t, fakeapi.New(t, fakeapi.Options{}).Kubeconfig("token"), "-"))
	cmd.Stdout = closedPipe(t)
	cmd.Stderr = cmd.Stdout
	wantSIGPIPE(t, cmd)
}

func TestACommandThatOnlyPrintsEndsWithItsReader(t *testing.T) {
	t.Parallel()
	cmd := programCommand(t, "kuberelay", "schema")
	cmd.Stdout = closedPipe(t)
	wantSIGPIPE(t, cmd)
}

func TestTheCommandOfRunEndsWithItsReader(t *testing.T) {
	t.Parallel()
	cmd := programCommand(t, "kuberelay", "run", "--kubeconfig="+fakeapi.New(t, fakeapi.Options{}).Kubeconfig("token"), "--", "yes")
	cmd.Stdout = closedPipe(t)
	if code := exitCodeOf(t, cmd.Run()); code != 128+int(syscall.SIGPIPE) {
		t.Errorf("exit code %d, want that of SIGPIPE", code)
	}
}

func TestAClosedOutputRollsASetupBack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, args := range [][]string{
		{"init", "--dir=" + dir, "--users=alice", emptyCluster(t, "prod")},
		{"clusters", "add", "staging", "--grants-like=prod", "--config=" + filepath.Join(dir, "config.yaml"), emptyCluster(t, "staging")},
	} {
		var stderr strings.Builder
		cmd := programCommand(t, "kuberelay", args...)
		cmd.Stdout = closedPipe(t)
		cmd.Stderr = &stderr
		if err := cmd.Run(); exitCodeOf(t, err) != command.ExitFailure || !strings.Contains(stderr.String(), "broken pipe") {
			t.Errorf("%s has ended with %v: %s", args[0], err, &stderr)
		}
		if again := execute(t, programCommand(t, "kuberelay", args...)); again.code != 0 {
			t.Fatalf("%s cannot be repeated: %+v", args[0], again)
		}
	}
}
