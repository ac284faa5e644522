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

// run returns when the connection is over. A connection ends in two steps: net/http's GOAWAY
// alone would refuse the requests that are on their way, and not every client can send
// them again.
func (c *conn) run(draining *event, httpServer *http.Server) {
	select {
	case <-c.ctx.Done():
		return
	case <-draining.done:
	case <-c.closing.done:
	case <-c.idle.C:
		c.count(0, c.options.HeadTimeout)
	}
	// Clients do not try again if a new connection ends.
	c.await(c.requested.done, replyTime)
	if c.requested.fired.Load() {
		// A client with a single request loses nothing if it learns of the end after its
		// answer, and curl 7.88 takes a GOAWAY during an answer for the answer's end.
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
	framing.Go(func() { _ = c.flush(nil) }) // net/http notices a broken connection
	c.await(c.acknowledged.done, replyTime)
	c.await(nil, lateRequestWait)
	if !c.started.fired.Load() {
		return
	}
	over, cancel := context.WithCancel(c.ctx)
	cancel()
	_ = httpServer.Shutdown(over) // the error is that it has not waited
	select {
	case <-c.ctx.Done():
	case <-c.idle.C:
	}
}

// linger reads until the client closes the connection or is silent. A frame that meets a
// closed socket causes a reset, which takes the answers from a client that is behind.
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
		if <-c.in.lock; err != nil {
			return
		}
	}
}
