package stream

import (
	"slices"
	"testing"
	"time"
)

func TestFramingDescribesWholeEventsOnly(t *testing.T) {
	for name, e := range encoders {
		framing, ok := FramingOf(e.contentType, "")
		if !ok {
			t.Fatalf("%s has no framing", name)
		}
		for kind, want := range map[string]Frame{"ADDED": {Version: 7}, "BOOKMARK": {Version: 7, Bookmark: true}, "NEW": {}} {
			frame := e.encode(t, change{kind: kind, name: "a", version: 7}, true)
			want.Size = len(frame)
			if got := framing.First(slices.Concat(frame, frame)); got != want {
				t.Errorf("%s, %s: %+v, want %+v", name, kind, got, want)
			}
			for n := range frame {
				if got := framing.First(frame[:n]); got != (Frame{}) {
					t.Fatalf("%s, %d bytes of %s: %+v", name, n, kind, got)
				}
			}
		}
	}
}

func TestPositionHasAVersionOnlyWhereAnotherWatchCanFollow(t *testing.T) {
	event := func(kind string) []byte { return typedJSON(t, change{kind: kind, name: "a", version: 7}, false) }
	for _, test := range []struct {
		name, query string
		answer      []byte
		want        uint64
	}{
		{"before the first event", "resourceVersion=5", nil, 5},
		{"after an event", "resourceVersion=5", event("ADDED"), 7},
		{"inside an event", "resourceVersion=5", event("ADDED")[:30], 0},
		{"after an error", "resourceVersion=5", event("ERROR"), 0},
		{"after an event out of order", "resourceVersion=9", event("ADDED"), 0},
		{"in an initial state", "", event("ADDED"), 0},
		{"before the bookmark that the client waits for", "sendInitialEvents=true&allowWatchBookmarks=true", event("MODIFIED"), 0},
		{"after that bookmark", "sendInitialEvents=true&allowWatchBookmarks=true", event("BOOKMARK"), 7},
	} {
		w := NewWatch(test.query, "", time.Now())
		w.Answer("application/json", "")
		_, _, err := w.Pass(test.answer, true)
		if version, passed := w.Position(); err != nil || version != test.want || passed != int64(len(test.answer)) {
			t.Errorf("%s: version %d after %d bytes, %v; want %d after %d", test.name, version, passed, err, test.want, len(test.answer))
		}
	}
}
