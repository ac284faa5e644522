package logthrottle

import (
	"strconv"
	"testing"
	"time"
)

func TestOneLineAnInterval(t *testing.T) {
	var lines Throttle
	start := time.Now()
	for _, step := range []struct {
		after   time.Duration
		about   string
		due     bool
		skipped int
	}{
		{0, "the issuer is unreachable", true, 0},
		{time.Second, "the issuer is unreachable", false, 0},
		{time.Second, "SO_PEERCRED", true, 0},
		{Interval - 1, "the issuer is unreachable", false, 0},
		{Interval, "the issuer is unreachable", true, 2},
		{Interval, "SO_PEERCRED", false, 0},
		{2 * Interval, "the issuer is unreachable", true, 0},
	} {
		if skipped, due := lines.Due(step.about, start.Add(step.after)); due != step.due || skipped != step.skipped {
			t.Errorf("%q after %v: due %t with %d skipped, want %t with %d", step.about, step.after, due, skipped, step.due, step.skipped)
		}
	}
}

func TestLinesAboutDifferentThingsAreBounded(t *testing.T) {
	lines := Throttle{Max: 16}
	start := time.Now()
	written := 0
	for i := range 10 * lines.Max {
		if _, due := lines.Due(strconv.Itoa(i), start); due {
			written++
		}
	}
	if written != lines.Max || len(lines.last) != lines.Max {
		t.Errorf("%d lines written and %d remembered, want %d", written, len(lines.last), lines.Max)
	}
	if _, due := lines.Due("later", start.Add(Interval)); !due || len(lines.last) != 1 {
		t.Errorf("after the interval: due %t, %d remembered, want one", due, len(lines.last))
	}
}
