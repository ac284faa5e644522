package flight

import (
	"errors"
	"testing"

	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestMoveWatchesLeavesAloneWhatCannotGoOn(t *testing.T) {
	for name, tc := range map[string]struct {
		kind, at                  string
		between, resumable, moves bool
	}{
		"a watch that can be resumed": {"watch", "frozen", true, true, true},
		"a watch that cannot":         {"watch", "frozen", true, false, false},
		"a watch within an event":     {"watch", "frozen", false, true, false},
		"a watch at another server":   {"watch", "other", true, true, false},
		"a log":                       {"log", "frozen", true, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			var r Registry[string]
			f := fly(&r, &upstream.Upstream{ID: tc.at}, true)
			f.Kind = tc.kind
			frames := NewStream(f.cancel)
			frames.At(tc.between, tc.resumable)
			f.Streaming(true, frames)
			n := r.MoveWatches(t.Context(), AtUpstream(f.Cluster, "frozen"))
			if moved := errors.Is(f.cause(), ErrAbandoned); moved != tc.moves || (n == 1) != tc.moves {
				t.Errorf("%d moved, with the cause %v; want a move: %t", n, f.cause(), tc.moves)
			}
		})
	}
}
