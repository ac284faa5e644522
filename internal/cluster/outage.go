package cluster

import (
	"sync/atomic"
	"time"
)

// restartWindow is how long the restart of a server is expected to take. Clients are told to retry during
// that part of an outage.
const restartWindow = 30 * time.Second

// outage tracks how long the cluster has been unreachable. An outage begins with a failed connection to any
// server, and ends with the next response from one that accepts the credential, and belongs to the cluster.
type outage struct {
	began atomic.Pointer[time.Time] // nil if there is none
}

func (o *outage) begin() { o.began.CompareAndSwap(nil, new(time.Now())) }

// end is called for every response, so it avoids the atomic write if there is no outage.
func (o *outage) end() {
	if o.began.Load() != nil {
		o.began.Store(nil)
	}
}

func (o *outage) outlasts(d time.Duration, now time.Time) bool {
	began := o.began.Load()
	return began != nil && now.Sub(*began) >= d
}
