package operatecmd

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
)

func TestWatchWaitsForAProcessThatRestarts(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	answers := make(chan error, 3)
	answers <- nil
	answers <- errors.New("kuberelay is not running")
	answers <- nil
	ticks := make(chan time.Time, 3)
	ticks <- now
	ticks <- now
	var out strings.Builder
	size := func() (int, int) { return 80, 24 }
	v := viewer{out: &out, screen: &command.Screen{Out: &out, Size: size}, now: func() time.Time { return now }, ask: func(context.Context) (admin.Status, error) {
		if len(answers) == 1 {
			defer cancel()
		}
		return admin.Status{Version: "v1"}, <-answers
	}}
	if err := v.watch(ctx, ticks); err != nil {
		t.Fatal(err)
	}
	frame := func(lines ...string) string {
		return "\x1b[H" + strings.Join(lines, "\x1b[K\r\n") + "\x1b[K\x1b[J"
	}
	want := frame("12:00:00, every 2s; Ctrl-C ends", "", "kuberelay v1, up 0s") +
		frame("12:00:00 kuberelay is not running", "The last known status follows.", "", "kuberelay v1, up 0s")
	if d := cmp.Diff(want, out.String()); d != "" {
		t.Error(d)
	}
}
