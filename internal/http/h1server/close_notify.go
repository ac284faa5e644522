package h1server

import "time"

// A client that sends TLS's close_notify has left, although its socket may stay open: Python's asyncio first
// waits up to 30 s for the server's close_notify. To the poller, that alert is only input. So once a request over
// TLS has waited for a while, the poller reports input too, which is then read ahead. As in net/http, reading
// stops at the first byte of a further request. A short request causes no system call for this.

const (
	// waitCheckInterval is how often a TLS connection that has requests is checked for one that waits.
	waitCheckInterval = 500 * time.Millisecond
	// inputTimeout bounds a read ahead on a connection that is polled. The input may be only a part of a TLS
	// record, such as the keepalive byte of a kuberelay proxy.
	inputTimeout = 5 * time.Millisecond
)

// scheduleCheck calls checkWaiting after waitCheckInterval. The caller holds mu.
func (in *inbound) scheduleCheck() {
	in.checkDue = true
	in.newer = false
	in.setTimer(waitCheckInterval, (*inbound).checkWaiting)
}

// checkWaiting begins to read ahead if one request has lasted since the timer was set. The first read does not
// wait for the poller, because TLS may have buffered the alert with the request.
func (in *inbound) checkWaiting() {
	in.mu.Lock()
	in.checkDue = false
	waiting := in.watching && !in.newer
	in.waiting = waiting
	if in.watching && in.newer {
		in.scheduleCheck()
	}
	in.mu.Unlock()
	if waiting {
		in.readAhead()
	}
}

// onInput is called by the poller, possibly after the request that waited has ended.
func (in *inbound) onInput() {
	in.mu.Lock()
	waiting := in.waiting
	in.hadInput = in.hadInput || waiting
	in.mu.Unlock()
	if waiting {
		readAheadGuard.Go(in.readAhead)
	}
}

// sentMore reports whether the poller has seen input during the latest request. The read ahead has taken that
// input from the socket, and more may follow.
func (in *inbound) sentMore() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.hadInput
}
