package h2client

import (
	"errors"
	"os"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/rawio"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/batch"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// These limits detect a server that keeps sending but does not read. writeTimeout bounds one write, and
// maxReplies bounds the frames that are queued in reply to the server's frames meanwhile.
const (
	writeTimeout = silence.Limit
	maxReplies   = 10_000
)

var errNotReading = errors.New("the HTTP/2 connection is lost: the server does not read")

var writerGuard = guard.At("watch connection's writer")

// flush starts the writer goroutine if frames are queued and nothing is writing. The caller holds mu.
func (c *conn) flush() {
	if c.writing || c.ended.Load() {
		return
	}
	c.queueUploads()
	if c.out.Len() == 0 {
		return
	}
	c.writing = true
	err := guard.ErrPanicked
	writerGuard.Go(func() { err = c.write() }, func() {
		if err != nil {
			c.close(err)
		}
	})
}

// claimFrames takes the queued frames so that the caller can write them with [conn.writeClaimed], which is
// faster than starting the writer goroutine. It returns nil unless the request is short and the write cannot
// block. The caller holds mu.
func (c *conn) claimFrames(b *Body) *[]byte {
	if !b.short || c.writing || len(c.uploads) > 0 {
		return nil
	}
	// The send buffer has room for a few frames once the server has responded to the previous request.
	previousReceived := c.lastResponded+2 == b.id // a client's stream IDs increase by 2
	if !previousReceived || c.out.Len() > 4<<10 {
		return nil
	}
	c.writing = true
	return c.takeFrames()
}

// writeClaimed writes the result of [conn.claimFrames]. Frames queued meanwhile go to the writer goroutine.
func (c *conn) writeClaimed(frames *[]byte) {
	if ok, err := c.writeFrames(frames); err != nil {
		c.close(err)
	} else if ok {
		c.mu.Lock()
		c.writing = false
		c.unlock()
	}
}

// write is the writer goroutine. It returns when the queue is empty.
func (c *conn) write() error {
	for {
		batch.Yield()
		c.mu.Lock()
		c.queueUploads()
		if c.writing = c.out.Len() > 0; !c.writing {
			c.unlock()
			return nil
		}
		frames := c.takeFrames()
		c.unlock()
		if ok, err := c.writeFrames(frames); !ok {
			return err
		}
	}
}

// takeFrames removes and returns all queued frames. The caller holds mu.
func (c *conn) takeFrames() (frames *[]byte) {
	frames = c.out.bytes
	c.out.bytes = nil
	c.replies = 0
	return frames
}

// writeFrames writes frames to the socket and recycles their buffer. ok is false if the write failed. The
// caller closes the connection only if there is also an error.
func (c *conn) writeFrames(frames *[]byte) (ok bool, _ error) {
	_ = c.socket.SetWriteDeadline(time.Now().Add(writeTimeout)) // fails on a closed connection, as the write does
	_, err := rawio.WriteRecords(c.socket, *frames)
	*frames = (*frames)[:0]
	frameBuffers.Put(frames)
	switch {
	case err == nil:
		return true, nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		return false, errNotReading
	}
	// Leave closing to the reader: the server's last frames may still complete a stream, or explain the
	// failure.
	c.drain()
	_ = c.socket.SetReadDeadline(time.Now().Add(writeTimeout)) // fails as the read does
	return false, nil
}

// frameQueue holds the frames that wait to be written. It has no buffer while it is empty.
type frameQueue struct{ bytes *[]byte }

var frameBuffers = sync.Pool{New: func() any { return new([]byte) }}

func (q *frameQueue) Write(p []byte) (int, error) {
	if q.bytes == nil {
		q.bytes, _ = frameBuffers.Get().(*[]byte)
	}
	*q.bytes = append(*q.bytes, p...)
	return len(p), nil
}

func (q *frameQueue) Len() int {
	if q.bytes == nil {
		return 0
	}
	return len(*q.bytes)
}
