package accesscontrol

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// Only the timer writes the counted requests to the audit log.
func TestRefusedRequestsAreRecordedDespiteAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		planted := plant.At(t, "record of a client over its limits")
		written := 0
		var s Surplus
		s.add(func() audit.Event { return audit.Event{} }, func(*audit.Event) { written++ })
		planted.Await()
		synctest.Sleep(time.Minute)
		if written != 1 {
			t.Errorf("%d events, want one", written)
		}
	})
}
