package h2client

import (
	"math"
	"slices"
	"time"
)

// uploadBatch is how many bytes of request bodies are queued for one write to the socket. It bounds the
// memory for copies, and how long other frames wait behind a large body.
const uploadBatch = 64 << 10

// upload is the sending side of a stream. The connection's mutex guards it, and is held in this file.
type upload struct {
	unsent   []byte    // the rest of the request's body
	window   int       // how many bytes the server accepts now; a SETTINGS frame can make it negative
	lastSent time.Time // when a part of the request was last queued
}

// grow returns a send window after a change.
func grow(window int, by int64) int { return int(min(int64(window)+by, math.MaxInt32)) }

// startUpload queues the first frame of a request's body, so that a small body does not queue behind large ones.
func (b *Body) startUpload(payload []byte, now time.Time) {
	b.upload = upload{unsent: payload, window: b.c.initialWindow, lastSent: now}
	b.queueData()
	if len(b.upload.unsent) > 0 {
		b.c.uploads = append(b.c.uploads, b)
	}
}

// stopUpload drops the unsent part of the request's body.
func (b *Body) stopUpload() {
	if len(b.upload.unsent) > 0 {
		b.c.uploads = slices.DeleteFunc(b.c.uploads, func(other *Body) bool { return other == b })
	}
	b.upload.unsent = nil
}

// queueData queues a DATA frame, and reports whether flow control has allowed one.
func (b *Body) queueData() bool {
	u := &b.upload
	n := min(len(u.unsent), b.c.maxFrame, u.window, b.c.sendWindow)
	if n <= 0 {
		return false
	}
	_ = b.c.framer.WriteData(b.id, n == len(u.unsent), u.unsent[:n])
	u.unsent = u.unsent[n:]
	u.window -= n
	b.c.sendWindow -= n
	return true
}

// queueUploads queues frames of the unfinished bodies in turn, until a batch is full or all are blocked.
func (c *conn) queueUploads() {
	for blocked := 0; blocked < len(c.uploads) && c.out.Len() < uploadBatch; {
		b := c.uploads[0]
		blocked++
		if b.queueData() {
			b.upload.lastSent = time.Now()
			blocked = 0
		}
		c.uploads = slices.Delete(c.uploads, 0, 1)
		if len(b.upload.unsent) > 0 {
			c.uploads = append(c.uploads, b)
		}
	}
}

// setInitialWindow applies SETTINGS_INITIAL_WINDOW_SIZE, to open streams too (RFC 9113, section 6.9.2).
func (c *conn) setInitialWindow(size int) {
	for _, b := range c.uploads {
		b.upload.window = grow(b.upload.window, int64(size-c.initialWindow))
	}
	c.initialWindow = size
}
