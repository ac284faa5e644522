package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestServePythonClient runs a command in a pod, attaches to it and forwards a
// port with the official Python client, whose WebSockets carry an Origin.
func TestServePythonClient(t *testing.T) {
	python := pythonWithKubernetes(t)
	text, err := os.ReadFile("testdata/pods.py")
	check(t, err)
	script := filepath.Join(cacheDir, "pods.py") // where other users can read it
	check(t, os.WriteFile(script, text, 0o644))
	ca := filepath.Join(cacheDir, "python-ca.crt")
	text, err = os.ReadFile(cluster.CAFile())
	check(t, err)
	check(t, os.WriteFile(ca, text, 0o644))

	pod := newPod(t)
	bob := people(t, "bob")[0]
	s := startServe(t, setup{clients: []string{bob.client("all")}})
	for name, c := range map[string]struct {
		url string
		env []string
	}{
		"by uid":   {s.local, nil},
		"by token": {s.team, []string{"TOKEN=" + bob.token}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			line := "for Python, " + name
			var log sync.WaitGroup
			log.Go(func() { appendLog(ctx, t, line) })
			defer log.Wait()
			defer cancel()
			cmd := bob.prepare(exec.CommandContext(ctx, python, script, c.url, ca, pod, line), c.env...)
			out, err := cmd.CombinedOutput()
			if err != nil || string(out) != "exec\nattach\nportforward\n" {
				t.Errorf("%v, %s", err, out)
			}
		})
	}
}

// appendLog writes the line to the pods' log repeatedly, since a client that
// follows the log may miss the first one.
func appendLog(ctx context.Context, t *testing.T, line string) {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if err := cluster.AppendLog(line); err != nil {
				t.Error(err)
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

func pythonWithKubernetes(t *testing.T) string {
	t.Helper()
	return pythonWith(t, "kubernetes.stream", "python3-kubernetes python3-websocket")
}

// pythonWith finds a Python that has the module: hack/tools.sh installs Debian's
// packages if it can.
func pythonWith(t *testing.T, module, packages string) string {
	t.Helper()
	var reasons []string
	for _, python := range []string{"/usr/bin/python3", "python3"} {
		out, err := exec.Command(python, "-c", "import "+module).CombinedOutput()
		if err == nil {
			return python
		}
		reasons = append(reasons, python+": "+err.Error()+" "+string(out))
	}
	t.Skipf("no Python has %s (Debian: apt-get install %s): %s", module, packages, strings.Join(reasons, "; "))
	return ""
}
