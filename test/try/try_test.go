//go:build slow

package main

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	actAsProxy()
	os.Exit(m.Run())
}

// output returns what a user reads on a system, until the program only waits. The test fails if a step does.
func output(t *testing.T, system string) string {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	in, out := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		ended <- try(ctx, options{every: 100 * time.Millisecond, system: system}, out)
		_ = out.Close()
	}()
	var seen string
	for lines := bufio.NewScanner(in); !strings.Contains(seen, "Ctrl-C") && lines.Scan(); {
		line := lines.Text()
		seen += line + "\n"
		if pod, ok := strings.CutPrefix(line, "create pod "); ok && !strings.HasSuffix(line, "ADDED "+strings.Fields(pod)[0]) {
			t.Errorf("the watch through kuberelay does not have the pod: %s", line)
		}
		if words := strings.Fields(line); len(words) > 0 && strings.HasSuffix(words[0], "/kuberelay") {
			if said, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
				t.Errorf("%s: %v\n%s", line, err, said)
			}
		}
	}
	cancel()
	_, _ = io.Copy(io.Discard, in)
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if strings.Count(seen, "kill API server") != 2 || !strings.Contains(seen, "create pod web-7") {
		t.Errorf("no pod follows the death of two API servers:\n%s", seen)
	}
	return seen
}

func TestTheQuickStartShowsTheOutput(t *testing.T) {
	page, err := os.ReadFile("../../docs/start.md")
	if err != nil {
		t.Fatal(err)
	}
	_, block, _ := strings.Cut(string(page), "\n$ make try\n")
	block, _, _ = strings.Cut(block, "```")
	failover, steps, _ := strings.Cut(block, "...\n")
	if !strings.Contains(failover, "kill API server") || strings.Count(steps, "\n") != 4 {
		t.Fatal("the quick start does not show a failover and four steps after $ make try")
	}
	// A hedged read changes the counts, which each step has judged by itself.
	counts := regexp.MustCompile(`\b[1-9]\d?\b`)
	seen := output(t, runtime.GOOS)
	hasSteps := strings.Contains(counts.ReplaceAllString(seen, "N"), counts.ReplaceAllString(steps, "N"))
	if !strings.Contains(seen, failover) || hasSteps != (runtime.GOOS == "linux") {
		t.Errorf("the quick start shows\n%s\nbut the output is\n%s", block, seen)
	}
}

func TestOtherSystemsGetTheFailoverAndTheReason(t *testing.T) {
	if seen := output(t, "darwin"); !strings.Contains(seen, "only on Linux") || strings.Contains(seen, "host-1") {
		t.Error(seen)
	}
}
