package accesscontrol

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/audit"
)

func TestRequestsOverTheRateAreOneAuditEventASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Surplus
		var written []string
		ask := func(uri string, n int) {
			for range n {
				s.add(func() audit.Event { return audit.Event{RequestURI: uri} }, func(e *audit.Event) {
					written = append(written, e.RequestURI+" "+e.Annotations[0].Value)
				})
			}
		}
		ask("/first", 1)
		ask("/other", 999)
		synctest.Sleep(surplusPeriod + time.Millisecond)
		ask("/next", 2)
		s.Flush() // at the end of the process
		s.Flush()
		synctest.Sleep(time.Minute)
		ask("/alone", 1)
		synctest.Sleep(time.Minute)
		want := []string{"/first 1000", "/next 2", "/alone 1"}
		if len(written) != len(want) || written[0] != want[0] || written[1] != want[1] || written[2] != want[2] {
			t.Errorf("%q, want %q", written, want)
		}
	})
}

// The first event of a second may fail while it is made.
func TestSurplusSurvivesAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Surplus
		written := 0
		write := func(*audit.Event) { written++ }
		func() {
			defer func() { _ = recover() }()
			s.add(func() audit.Event { panic("planted") }, write)
		}()
		s.add(func() audit.Event { return audit.Event{} }, write)
		synctest.Sleep(time.Minute)
		if written != 1 {
			t.Errorf("%d events, want one", written)
		}
	})
}
