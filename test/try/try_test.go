package main

import (
	"bufio"
	"context"
	"io"
	"os"
	"strings"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	actAsProxy()
	os.Exit(m.Run())
}

// TestTheWatchGoesOn reads what a user would, until an event follows the death of two API servers.
func TestTheWatchGoesOn(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	in, out := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		ended <- try(ctx, options{every: 100 * time.Millisecond}, out)
		_ = out.Close()
	}()
	var seen string
	for lines := bufio.NewScanner(in); !strings.Contains(seen, "create pod web-7") && lines.Scan(); {
		line := lines.Text()
		seen += line + "\n"
		if pod, ok := strings.CutPrefix(line, "create pod "); ok && !strings.HasSuffix(line, "ADDED "+strings.Fields(pod)[0]) {
			t.Errorf("the watch through kuberelay does not have the pod: %s", line)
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
	if want := outputInTheREADME(t); !strings.Contains(seen, want) {
		t.Errorf("the README shows\n%s\nbut the output is\n%s", want, seen)
	}
}

// outputInTheREADME returns the lines that follow the command in its block.
func outputInTheREADME(t *testing.T) string {
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, block, _ := strings.Cut(string(readme), "\n$ make try\n")
	block, _, _ = strings.Cut(block, "```")
	if !strings.Contains(block, "kill API server") {
		t.Fatal("the README shows no failover after $ make try")
	}
	return block
}
