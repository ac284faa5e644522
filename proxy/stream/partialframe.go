package stream

import (
	"hash/crc32"
	"sync"
)

// castagnoli is computed on first use, because that would take 3% of a command's start.
var castagnoli = sync.OnceValue(func() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) })

// fingerprint is the length and checksum of a sequence of bytes, such as the beginning of a frame.
type fingerprint struct {
	length int64
	sum    uint32
}

func (p *fingerprint) add(b []byte) {
	p.length += int64(len(b))
	p.sum = crc32.Update(p.sum, castagnoli(), b)
}

// partialFrame is a frame of which the client has only the beginning, because the frame is too long
// to buffer. If the API server is lost in the middle of the frame, the next server sends the same
// event again, and the client gets the remainder.
type partialFrame struct {
	sent      fingerprint // the bytes that the client has; zero if it has only complete frames
	resent    fingerprint // the bytes of the same frame from the next API server
	resending bool        // the resent frame is being read
}

// resume records that the next API server is going to send the frame again.
func (h *partialFrame) resume() {
	h.resent = fingerprint{}
	h.resending = h.sent.length > 0
}

// pass returns the bytes of p that the client does not have yet. It returns false if the frame
// differs from the one whose beginning the client has.
func (h *partialFrame) pass(p []byte, last bool) ([]byte, bool) {
	if h.resending {
		n := min(int64(len(p)), h.sent.length-h.resent.length)
		h.resent.add(p[:n])
		p = p[n:]
		switch {
		case h.resent.length == h.sent.length:
			if h.resent.sum != h.sent.sum {
				return nil, false
			}
			h.resending = false
		case last:
			return nil, false
		}
	}
	if last {
		h.sent = fingerprint{}
	} else {
		h.sent.add(p)
	}
	return p, true
}
