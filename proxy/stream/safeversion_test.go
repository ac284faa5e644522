package stream

import (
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
