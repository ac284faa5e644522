package stream

import (
	"bytes"
	"net/http"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TestAHostsOwnErrorEndsAResumedWatch checks that the watch is not offered to another host, which
// would continue it as if nothing had happened.
func TestAHostsOwnErrorEndsAResumedWatch(t *testing.T) {
	for _, contentType := range []string{"application/json", "application/vnd.kubernetes.protobuf;stream=watch"} {
		w := NewWatch("watch=true&resourceVersion=100", contentType, time.Now())
		w.Answer(contentType, "")
		w.Answer(contentType, "") // of the next host
		framing, _ := FramingOf(contentType, "")
		event := framing.ErrorEvent(http.StatusGone, metav1.StatusReasonExpired, "list again")
		sent, _, err := w.Pass(bytes.Clone(event), false)
		if !framing.First(event).Error || err != nil || !bytes.Equal(sent, event) || w.Resumable() {
			t.Errorf("%s: the client gets %q and %v, want %q and the end", contentType, sent, err, event)
		}
	}
	if event := (Framing{}).ErrorEvent(http.StatusGone, metav1.StatusReasonExpired, "list again"); event != nil {
		t.Errorf("got %q for an unknown format", event)
	}
}
