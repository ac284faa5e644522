package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/cli"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == relayCommand {
		os.Exit(cli.Run(os.Args, os.Stdout, os.Stderr))
	}
	os.Exit(m.Run())
}

// TestTheWatchGoesOn reads what a user would until an event follows the death of two API servers.
func TestTheWatchGoesOn(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	in, out := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		ended <- try(ctx, options{every: 2 * time.Second}, out)
		_ = out.Close()
	}()
	var seen bytes.Buffer
	survived := regexp.MustCompile(`(?s)(killed the API server.*){2}ADDED`)
	for piece := make([]byte, 4096); !survived.Match(seen.Bytes()); {
		n, err := in.Read(piece)
		seen.Write(piece[:n])
		if err != nil {
			t.Fatalf("%v after:\n%s", err, seen.String())
		}
	}
	cancel()
	_, _ = io.Copy(&seen, in)
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if text := seen.String(); !strings.Contains(text, "ADDED     pod web-1, version 101") || strings.Contains(text, "ended") {
		t.Errorf("printed:\n%s", text)
	}
}
