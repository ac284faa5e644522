package h2client

import (
	"bytes"
	"errors"
	"os"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// A server that sends but does not read seems alive, while outgoing frames pile
// up. The server may take writeTimeout for a write, and cause maxReplies frames meanwhile.
const (
	writeTimeout = silence.Limit
	maxReplies   = 10_000
)

var errNotReading = errors.New("the HTTP/2 connection is lost: the server does not read")

var writing = guard.At("watch connection's writer")

// flush starts a writer, if there are frames and no writer. mu is held.
func (c *conn) flush() {
	if c.out.Len() == 0 || c.writing || c.ended.Load() {
		return
	}
	c.writing = true
	err := guard.ErrPanicked
	writing.Go(func() { err = c.write() }, func() {
		if err != nil {
			c.close(err)
		}
	})
}

// write writes frames until there are no more.
func (c *conn) write() error {
	for written := true; written; {
		c.mu.Lock()
		frames := c.out.Bytes()
		c.out, c.replies, c.writing = bytes.Buffer{}, 0, len(frames) > 0
		c.unlock()
		if len(frames) == 0 {
			return nil
		}
		_ = c.socket.SetWriteDeadline(time.Now().Add(writeTimeout)) // fails on a closed connection, as the write does
		_, err := c.socket.Write(frames)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return errNotReading
		}
		written = err == nil
	}
	// The reader ends the connection, after what the server has sent last: those frames may
	// end a stream, or give the reason.
	c.mu.Lock()
	c.noNewStreams, c.retired = true, true
	c.unlock()
	_ = c.socket.SetReadDeadline(time.Now().Add(writeTimeout)) // fails as the read does
	return nil
}
