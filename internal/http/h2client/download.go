package h2client

import "time"

// A large response fills the socket buffers between the server and this process. Any other response on its
// connection waits behind those bytes, for seconds on a slow link. This file detects such downloads; see
// [State.Downloading]. The connection's mutex is held in all of it.

const (
	// largeResponse is the size from which a response is a download.
	largeResponse = 256 << 10
	// streamPeriod is the time in which a watch or followed log must receive that much, without a pause.
	// Otherwise every old stream would be a download.
	streamPeriod = 10 * time.Second
)

// progress says how much of a response has arrived.
type progress struct {
	bytes  int64
	last   time.Time
	period time.Time // when a stream's current streamPeriod began
}

// noteData counts a DATA frame.
func (b *Body) noteData(n int) {
	p := &b.progress
	now := b.c.lastFrame
	switch {
	case b.short:
		// A short response is counted as a whole, not by period.
	case now.Sub(p.last) >= Recently:
		p.bytes = 0
		p.period = now
	case now.Sub(p.period) >= streamPeriod:
		p.bytes = min(max(p.bytes-largeResponse, 0), largeResponse)
		p.period = now
	}
	p.bytes += int64(n)
	p.last = now
	if p.bytes > largeResponse {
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
