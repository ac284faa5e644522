package stacked

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// TestCommands counts the kubectl apply commands that fail when a node is powered off under them.
func TestCommands(t *testing.T) {
	if testing.Short() {
		t.Skip("TestRetryWritesAfterACrash in test/e2e is the short form")
	}
	retrying := front{"proxy --retry-writes", func(t *testing.T) string { return startProxy(t, "--retry-writes") }}
	for i, f := range []front{fronts[0], fronts[1], retrying} {
		t.Run(f.name, func(t *testing.T) {
			failed := countFailedCommands(t, f, i)
			fmt.Printf("%s: %d of %d commands failed\n", f.name, failed, commands)
			if (failed == 0) != (f.name == retrying.name) {
				t.Error("want failures without --retry-writes, and none with it")
			}
		})
	}
}

// commands is a multiple of the number of nodes, because HAProxy gives each connection to the next one.
const commands = 6

func countFailedCommands(t *testing.T, f front, run int) int32 {
	awaitHealthyCluster(t)
	url := f.start(t)
	used := nodeBehind(t, newClient(t, url))
	check(t, cluster.MoveLeader(step(t), cluster.Other(used)))
	var failed atomic.Int32
	var begun, ended sync.WaitGroup
	for c := range commands {
		var manifest, stderr strings.Builder
		for o := range 200 {
			fmt.Fprintf(&manifest, `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"s-%d-%d-%d"}}`, run, c, o)
		}
		cmd := exec.CommandContext(step(t), cluster.Paths.Kubectl, "--kubeconfig="+used.Kubeconfig(), "--server="+url,
			"--tls-server-name="+lab.StackedEndpoint, "apply", "--server-side", "--validate=false", "-f", "-")
		cmd.Stdin, cmd.Stderr, cmd.Env = strings.NewReader(manifest.String()), &stderr, []string{"HOME=" + t.TempDir()}
		out, err := cmd.StdoutPipe()
		check(t, err)
		check(t, cluster.StartChild(cmd))
		begun.Add(1)
		ended.Go(func() {
			if !bufio.NewScanner(out).Scan() {
				t.Error("a command has failed before the incident")
			}
			begun.Done()
			if io.Copy(io.Discard, out); cmd.Wait() != nil {
				failed.Add(1)
			}
			t.Logf("%.300s", &stderr)
		})
	}
	begun.Wait()
	err := used.PowerOff()
	ended.Wait()
	check(t, err)
	return failed.Load()
}
