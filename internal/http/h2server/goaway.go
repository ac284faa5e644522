package h2server

import (
	"context"
	"net/http"
	"time"
)

const (
	// replyTime is how long a closing connection waits for each step of the client: the
	// first request, the acknowledgement of the graceful GOAWAY, and the close.
	replyTime = time.Second
	// lateRequestWait is for requests that a client had begun before its acknowledgement.
	lateRequestWait = 200 * time.Millisecond
	// lingerTime is how long a client may take to read the remaining responses.
	lingerTime = 30 * time.Second
)

// run returns when the connection is over. Shutdown takes two steps: gracefulGoAway, and then net/http's
// GOAWAY. The latter alone would refuse requests in transit, which not every client can retry.
func (c *conn) run(draining *event, httpServer *http.Server) {
	defer deadlineGuard.After(c.options.HeadTimeout*4/5, c.warnIfUnused).Stop()
	select {
	case <-c.ctx.Done():
		return
	case <-draining.done:
	case <-c.closing.done:
	case <-c.idle.C:
		c.addHandlers(0, c.options.HeadTimeout)
	}
	// Clients do not try again if a new connection ends.
	c.await(c.requested.done, replyTime)
	if c.requested.fired.Load() {
		// A client with a single request loses nothing if it learns of the end after its response, and curl
		// 7.88 takes a GOAWAY during a response for the response's end.
		select {
		case <-c.pastFirst.done:
		case <-c.ctx.Done():
			return
		case <-c.idle.C:
			return
		}
	}
	c.out.queue.disable()
	c.out.goAwayDue.Store(true)
	frameGuard.Go(func() { _ = c.flush(nil) }) // net/http notices a broken connection
	c.await(c.acknowledged.done, replyTime)
	c.await(nil, lateRequestWait)
	if !c.started.fired.Load() {
		return
	}
	over, cancel := context.WithCancel(c.ctx)
	cancel()
	_ = httpServer.Shutdown(over) // the error only reports the cancelled context
	select {
	case <-c.ctx.Done():
	case <-c.idle.C:
	}
}

// warnIfUnused sends a graceful GOAWAY shortly before a connection without any request times out. A proxy
// opens connections in advance, and would lose a write that races with the timeout.
func (c *conn) warnIfUnused() {
	if !c.requested.fired.Load() {
		c.out.goAwayDue.Store(true)
		_ = c.flush(nil) // net/http notices a broken connection
	}
}

// linger reads until the client closes the connection or stops sending. A frame that arrives at a closed
// socket causes a reset, which discards responses that the client has not read yet.
func (c *conn) linger() {
	if !c.goAwaySent.fired.Load() || !c.identified.fired.Load() {
		return
	}
	discarded := make([]byte, 512)
	for until := time.Now().Add(lingerTime); time.Now().Before(until); {
		_ = c.SetReadDeadline(time.Now().Add(replyTime)) // fails as the read does
		// net/http's last read may still wait. Waiting for it on the mutex of crypto/tls would
		// stop a simulated clock.
		c.in.lock <- struct{}{}
		_, err := c.Conn.Read(discarded)
		<-c.in.lock
		if err != nil {
			return
		}
	}
}
