package cluster

import (
	"sync/atomic"
	"time"
)

// restartWithin is how long an outage may be the restart of the only server.
const restartWithin = 30 * time.Second

// outage begins with the first failed attempt to connect to any of a cluster's servers, and ends with
// the next answer of any.
type outage struct {
	began atomic.Pointer[time.Time] // nil if there is none
}

func (o *outage) begin() { o.began.CompareAndSwap(nil, new(time.Now())) }

// end is called for each response, so it mostly only reads.
func (o *outage) end() {
	if o.began.Load() != nil {
		o.began.Store(nil)
	}
}

func (o *outage) outlasts(d time.Duration, now time.Time) bool {
	began := o.began.Load()
	return began != nil && now.Sub(*began) >= d
}
