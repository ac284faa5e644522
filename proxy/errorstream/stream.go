package errorstream

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/moby/spdystream/spdy"

	"github.com/kuberelay/kuberelay/proxy/frame"
)

// state is what the client has got on its error stream.
type state uint8

const (
	// unopened means that the server has not accepted the stream yet.
	unopened state = iota
	// empty means that the client has the placeholder, and that the server has sent nothing.
	empty
	// waiting means that the server has sent only placeholders, as another kuberelay does.
	waiting
	// settled means that the Status has begun, the stream is closed, or a write has failed. Nothing more is added.
	settled
)

// Stream follows the error stream of one session. It is the writer for the server's bytes. It adds frames of its own
// between the server's, and changes none of those.
type Stream struct {
	id     atomic.Uint32 // 0 until the client has opened the stream
	client io.Writer
	state  state
	frames frame.SPDY

	// held is an incomplete head, which is not in frames yet. A Status may have to be sent in front of it.
	held head

	// These describe the current frame.
	accepts    bool // it is the stream's SYN_REPLY
	hasData    bool // it is a data frame of the stream
	headerLeft int  // the bytes of its header that are still to come
}

// HasStatus reports whether the sub-protocol that a 101 to SPDY selects has a Status on its error stream. Earlier
// ones have plain text there, and would take the placeholder for an error.
func HasStatus(h http.Header) bool {
	protocol := h.Get("X-Stream-Protocol-Version")
	return protocol == "v4.channel.k8s.io" || protocol == "v5.channel.k8s.io"
}

// Follow returns the writers that a session uses in place of its two connections. Each may be used by one goroutine.
func Follow(server, client io.Writer) (toServer io.Writer, toClient *Stream) {
	s := &Stream{client: client}
	return &finder{server: server, id: &s.id, search: new(search)}, s
}

// joinBuffers are for a held head and the bytes that follow it, which must not cost two writes.
var joinBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Write passes the server's bytes on. After an error, it reports none of them as written.
func (s *Stream) Write(p []byte) (int, error) {
	next := p
	if len(s.held) > 0 {
		joined, _ := joinBuffers.Get().(*[]byte)
		defer joinBuffers.Put(joined)
		*joined = append((*joined)[:0], s.held...)
		*joined = append(*joined, p...)
		next = *joined
		s.held = s.held[:0]
	}
	if err := s.pass(next); err != nil {
		s.state = settled
		return 0, err
	}
	return len(p), nil
}

// pass sends p and the frames that belong into it with one write. It holds back an incomplete head at the end of p.
func (s *Stream) pass(p []byte) error {
	var amended []byte // p[:copied] with the added frames
	copied := 0
	add := func(at int, data string) {
		amended = slices.Concat(amended, p[copied:at], frame.SPDYData(s.id.Load(), false, []byte(data)))
		copied = at
	}
	for at := 0; at < len(p) && s.state != settled; {
		if id := s.id.Load(); id != 0 && s.frames.Boundary() {
			h := head(p[at:])
			if len(h) < h.size() {
				s.held = append(s.held, h...)
				p = p[:at]
				break
			}
			if s.begin(h, id) {
				add(at, success)
			}
		}
		n := s.frames.Step(p[at:])
		s.read(p[at : at+n])
		at += n
		if s.accepts && s.state == unopened && s.frames.Boundary() {
			add(at, Placeholder)
			s.state = empty
		}
	}
	if amended != nil {
		p = append(amended, p[copied:]...)
	}
	if len(p) == 0 {
		return nil
	}
	_, err := s.client.Write(p)
	return err
}

// begin looks at the head of the next frame. It reports whether the server closes the stream without having sent
// anything. That is how some gateways report success, and the placeholder must not turn it into a failure.
func (s *Stream) begin(h head, id uint32) (succeeded bool) {
	s.accepts = h.stream() == id && h.control() == spdy.TypeSynReply
	s.hasData = h.stream() == id && !h.isControl() && h.length() > 0
	s.headerLeft = headerSize
	if h.closes(id) {
		succeeded = s.state == empty && !s.hasData
		s.state = settled
	}
	return succeeded
}

// read looks at the next piece of the current frame.
func (s *Stream) read(piece []byte) {
	if !s.hasData || !s.Pending() {
		return
	}
	header := min(s.headerLeft, len(piece))
	s.headerLeft -= header
	s.state = waiting
	if len(bytes.TrimLeft(piece[header:], Placeholder)) > 0 {
		s.state = settled
	}
}

// Pending reports whether the client is waiting for the Status.
func (s *Stream) Pending() bool { return s.state == empty || s.state == waiting }

// Fail sends the client a [Failure], if it is waiting for the Status and has no part of a frame. It reports whether it
// has sent one. Call it after the last write.
func (s *Stream) Fail(cause error) bool {
	if !s.Pending() || !s.frames.Boundary() {
		return false
	}
	s.state = settled
	_, err := s.client.Write(frame.SPDYData(s.id.Load(), true, Failure(cause)))
	return err == nil
}
