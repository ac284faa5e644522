package h2client

import "time"

// A large response fills the socket buffers between the server and this process. Any other response on its
// connection waits behind those bytes, for seconds on a slow link. This file detects such downloads; see
// [State.Downloading]. The connection's mutex is held in all of it.

// largeResponse is the size from which a response is a download.
const largeResponse = 256 << 10

// progress says how much of a response has arrived.
type progress struct {
	bytes int64
	last  time.Time
}

// noteData counts a DATA frame.
func (b *Body) noteData(n int) {
	p, now := &b.progress, b.c.lastFrame
	if !b.short && now.Sub(p.last) >= Recently {
		p.bytes = 0 // otherwise each event of an old watch would be a download
	}
	if p.bytes, p.last = p.bytes+int64(n), now; p.bytes > largeResponse {
		b.c.downloads[b.id] = b
	}
}

// downloading reports whether an unfinished download has recently received data.
func (c *conn) downloading(now time.Time) bool {
	for id, b := range c.downloads {
		if now.Sub(b.progress.last) < Recently {
			return true
		}
		delete(c.downloads, id)
	}
	return false
}
