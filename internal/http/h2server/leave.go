package h2server

import (
	"context"
	"net/http"
	"time"
)

const (
	// replyTime is how long a connection that ends waits for the client: for its first
	// request, for it to acknowledge the announcement, and for it to close.
	replyTime = time.Second
	// stragglerTime is for requests that a client had begun when it acknowledged.
	stragglerTime = 200 * time.Millisecond
	// lingerTime is how long a client may take for what is still on its way.
	lingerTime = 30 * time.Second
)

// live returns when the connection is over. It ends one in two steps: net/http's GOAWAY
// alone would refuse the requests that are on their way, and not every client can send
// them again.
func (c *conn) live(draining *event, library *http.Server) {
	select {
	case <-c.ctx.Done():
		return
	case <-draining.done:
	case <-c.leaving.done:
	case <-c.idle.C:
		c.count(0, c.options.HeadTimeout)
	}
	// Clients do not try again if a new connection ends.
	c.await(c.requested.done, replyTime)
	if c.requested.happened.Load() {
		// A client with a single request loses nothing if it learns of the end after its
		// answer, and curl 7.88 takes a GOAWAY during an answer for the end of that.
		select {
		case <-c.pastFirst.done:
		case <-c.ctx.Done():
			return
		case <-c.idle.C:
			return
		}
	}
	c.out.announce.Store(true)
	framing.Go(func() { _, _ = c.write(nil) }) // net/http notices a broken connection
	c.await(c.acknowledged.done, replyTime)
	c.await(nil, stragglerTime)
	if !c.started.happened.Load() {
		return
	}
	over, cancel := context.WithCancel(c.ctx)
	cancel()
	_ = library.Shutdown(over) // the error is that it has not waited
	select {
	case <-c.ctx.Done():
	case <-c.idle.C:
	}
}

// linger reads until the client closes the connection or is silent. A frame that meets a
// closed socket causes a reset, which takes the answers from a client that is behind.
func (c *conn) linger() {
	if !c.refusing.happened.Load() || !c.identified.happened.Load() {
		return
	}
	discarded := make([]byte, 512)
	for until := time.Now().Add(lingerTime); time.Now().Before(until); {
		_ = c.SetReadDeadline(time.Now().Add(replyTime)) // fails as the read does
		if _, err := c.Conn.Read(discarded); err != nil {
			return
		}
	}
}
