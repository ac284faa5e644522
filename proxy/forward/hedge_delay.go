package forward

import (
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/proxy/hedge"
)

// Latencies are the statistics of one client's reads from one cluster. The zero value is ready to use.
type Latencies struct{ gets, lists hedge.Delay }

// sharedDelay is the hedge delay of the clients that read too seldom to have one of their own. Its
// methods take the client's own statistics, which are nil if there is only one client.
type sharedDelay struct {
	delay    hedge.Delay
	lastLate atomic.Pointer[hedge.Delay] // identifies the client of the latest late read
}

// note records how long a read took. Consecutive late reads of one client count only once for the
// others. Otherwise a client that waits in a queue of API Priority and Fairness would make the
// cluster look slow, and disable everybody's hedges.
func (s *sharedDelay) note(own *hedge.Delay, sent time.Time, took time.Duration) {
	if own != nil {
		own.Note(took)
		if took > s.delay.After(sent) && s.lastLate.Swap(own) == own {
			return
		}
	}
	s.delay.Note(took)
}

// after returns how long a client's read waits before it is hedged, or 0 if reads are too slow for a
// hedge to help.
func (s *sharedDelay) after(own *hedge.Delay, sent time.Time) time.Duration {
	d := &s.delay
	if own != nil && own.Known(sent) {
		d = own
	}
	if after := d.After(sent); !d.Slow() {
		return after
	}
	return 0
}
