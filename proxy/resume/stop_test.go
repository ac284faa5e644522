package resume_test

import (
	"io"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

func TestAStopDuringAWriteCompletesTheEvent(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]int{"an event in one write": 100, "an event in many writes": 200_000} {
		testnet.Run(t, name, func(t *testing.T) {
			event := `{"type":"ADDED","object":{"metadata":{"resourceVersion":"7"},"data":"` + strings.Repeat("x", size) + "\"}}\n"
			s := testdaemon.NewStreams(t, 1)
			s.Servers[0].Handle(testdaemon.PodWatches, testdaemon.StaysOpen("application/json", event))
			body := stall(s, testdaemon.AllPods+"?watch=1&resourceVersion=5")
			if stopped := s.Registry.End(t.Context(), flight.Match{}, flight.Stop); stopped != 1 {
				t.Fatalf("%d watches were stopped, want 1", stopped)
			}
			if got, err := io.ReadAll(body); err != nil || string(got) != event {
				t.Errorf("%d bytes and %v, want %d bytes and a clean end", len(got), err, len(event))
			}
		})
	}
}

// The rest of a line, such as a prompt, may never come.
func TestAStopDoesNotWaitForTheEndOfALogLine(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle(podLog, testdaemon.StaysOpen("text/plain", "2026-12-31T23:59:57.000000001Z name: "))
		s.Servers[0].HandleLogHead(podLog)
		body := stall(s, podLog+"?follow=true")
		s.Registry.End(t.Context(), flight.Match{}, flight.Stop)
		if got, err := io.ReadAll(body); err == nil || string(got) != "name: " {
			t.Errorf("%q and %v, want the prompt and an error", got, err)
		}
	})
}
