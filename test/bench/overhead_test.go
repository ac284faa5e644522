//go:build slow

package main

import (
	"context"
	"strings"
	"testing"
	"time"
)

func TestWorkIsComparedWithinARound(t *testing.T) {
	taking := func(milliseconds ...int) func(context.Context) (time.Duration, error) {
		return func(context.Context) (time.Duration, error) {
			next := milliseconds[0]
			milliseconds = milliseconds[1:]
			return time.Duration(next) * time.Millisecond, nil
		}
	}
	var out strings.Builder
	err := compareWork(t.Context(), &out, "a command", 3,
		work{"baseline", unlimited, taking(10, 20, 40)},
		work{"disturbed once", 1.2, taking(90, 22, 44)},
		work{"slow", 1.2, taking(15, 30, 40)})
	if err == nil || !strings.Contains(err.Error(), "slow: 1.50 times") || strings.Contains(err.Error(), "disturbed") {
		t.Errorf("error %v, want one about the slow work alone", err)
	}
	if want := "disturbed once: 44.0 ms of CPU time, 1.10 times"; !strings.Contains(out.String(), want) {
		t.Errorf("the output lacks %q:\n%s", want, &out)
	}
}
