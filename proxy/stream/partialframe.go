package stream

import "hash/crc32"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// partial is the beginning of a frame.
type partial struct {
	length int64
	sum    uint32
}

func (p *partial) add(b []byte) {
	p.length += int64(len(b))
	p.sum = crc32.Update(p.sum, castagnoli, b)
}

// partialFrame is a frame of which the client has only the beginning, since it is too
// long to wait for its end. If the API server is lost mid-frame, the next server sends
// the same event again, and the client gets the remainder.
type partialFrame struct {
	sent      partial // what the client has; zero: it has whole frames only
	resent    partial // of the same frame, from the next API server
	resending bool    // the resent frame is being read
}

// resume notes that the frame comes again.
func (h *partialFrame) resume() {
	h.resent, h.resending = partial{}, h.sent.length > 0
}

// pass returns the bytes of p that the client does not have yet. It reports false if the
// frame is not the one that the client has the beginning of.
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
		h.sent = partial{}
	} else {
		h.sent.add(p)
	}
	return p, true
}
