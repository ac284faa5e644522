package hedge

import (
	"testing"
	"time"
)

func TestADelayIsKnownAfterEnoughResponses(t *testing.T) {
	for responses, want := range map[int]bool{minSamples - 1: false, minSamples: true} {
		var d Delay
		for range responses {
			d.Note(time.Millisecond)
		}
		if got := d.Known(time.Now()); got != want {
			t.Errorf("known after %d responses: %t", responses, got)
		}
	}
}
