package stream

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestAResumedWatchGetsAllDeletionsOfOneVersion(t *testing.T) {
	const deletion = `{"type":"DELETED","object":{"metadata":{"resourceVersion":"8"}}}` + "\n"
	expired := strings.Repeat(deletion, 3)
	for before, want := range map[string]string{"": expired, deletion: ""} { // the second is a repetition
		w := NewWatch("watch=1&resourceVersion=7", "", time.Now())
		w.Answer("application/json", "")
		_, _, _ = w.Pass([]byte(before), false)
		w.Answer("application/json", "")
		if got, _, err := w.Pass([]byte(expired), false); string(got) != want || (err == nil) != (want != "") || w.Resumable() {
			t.Errorf("after %q: %q, %v, resumable: %t", before, got, err, w.Resumable())
		}
	}
}

func jsonFrames(events ...string) (frames string) {
	for _, e := range events {
		kind, version, _ := strings.Cut(e, " ")
		frames += `{"type":"` + kind + `","object":{"metadata":{"resourceVersion":"` + version + `"}}}` + "\n"
	}
	return frames
}

func TestAWatchOfEventsGoesOnAmongTheDeletionsOfOneVersion(t *testing.T) {
	for _, tc := range []struct {
		name             string
		had              []string
		from             string
		answer, wantMore []string
		err              error
	}{
		{"after the first", []string{"DELETED 8"}, "7", []string{"DELETED 8", "DELETED 8", "ADDED 9"}, []string{"DELETED 8", "ADDED 9"}, nil},
		{"after the last", []string{"DELETED 8", "DELETED 8"}, "7", []string{"BOOKMARK 7", "DELETED 8", "DELETED 8", "ADDED 9"}, []string{"ADDED 9"}, nil},
		{"after a later event", []string{"DELETED 8", "DELETED 8", "ADDED 9"}, "9", []string{"DELETED 10"}, []string{"DELETED 10"}, nil},
		{"if they do not come again", []string{"DELETED 8", "DELETED 8"}, "7", []string{"DELETED 8", "ADDED 9"}, nil, ErrMismatch},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := NewWatch("watch=1&resourceVersion=5", "", time.Now())
			w.Expiring()
			w.Answer("application/json", "")
			_, _, _ = w.Pass([]byte(jsonFrames(tc.had...)), false)
			if query, _ := w.Query(time.Now()); !strings.HasSuffix(query, "resourceVersion="+tc.from) {
				t.Fatalf("the next server is asked %q, want version %s", query, tc.from)
			}
			w.Answer("application/json", "")
			if got, _, err := w.Pass([]byte(jsonFrames(tc.answer...)), false); string(got) != jsonFrames(tc.wantMore...) || !errors.Is(err, tc.err) {
				t.Errorf("%q, %v, want %q, %v", got, err, tc.wantMore, tc.err)
			}
		})
	}
}

func TestAnInitialStateThatIsRefusedIsAskedForAsTheClientDid(t *testing.T) {
	refusal := jsonFrames("ERROR")
	for query, again := range map[string]bool{
		"watch=1&timeoutSeconds=1":         true,
		"watch=1&resourceVersion=0":        true,
		"watch=1&resourceVersion=5":        false,
		"watch=1&allowWatchBookmarks=true": false,
	} {
		w := NewWatch(query, "", time.Now())
		if again {
			w.Answer("application/json", "")
			if got, _, err := w.Pass([]byte(refusal), false); len(got) > 0 || !errors.Is(err, ErrPlain) {
				t.Errorf("%s: %q, %v, want ErrPlain", query, got, err)
			}
			if got, ok := w.Query(time.Now()); got != query || !ok {
				t.Errorf("%s: the next query is %q, %t", query, got, ok)
			}
		}
		w.Answer("application/json", "")
		if got, _, err := w.Pass([]byte(refusal), false); string(got) != refusal || err != nil {
			t.Errorf("%s: the refusal of the client's own query becomes %q, %v", query, got, err)
		}
	}
}

// Before 1.32, changes may come before the bookmark that ends the initial state.
func TestAWatchListDoesNotGoOnWithoutItsBookmark(t *testing.T) {
	w := NewWatch("watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true", "", time.Now())
	w.Answer("application/json", "")
	for _, e := range []string{"ADDED 7", "MODIFIED 8", "BOOKMARK 9"} {
		_, _, _ = w.Pass([]byte(jsonFrames(e)), false)
		if got, want := w.Resumable(), e == "BOOKMARK 9"; got != want {
			t.Errorf("after %s: resumable: %t", e, got)
		}
	}
}
