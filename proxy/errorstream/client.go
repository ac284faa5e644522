package errorstream

import (
	"bytes"
	"io"
	"sync/atomic"

	"github.com/moby/spdystream/spdy"

	"github.com/kuberelay/kuberelay/proxy/frame"
)

// These bound the memory for a client's headers. Kubernetes' streams have up to three short ones.
const (
	maxHeadersFrame = 16 << 10
	maxHeaderField  = 4 << 10
	maxHeaders      = 64
)

// finder passes the client's bytes on unchanged, and reads them until the client opens its error stream.
type finder struct {
	server io.Writer
	id     *atomic.Uint32
	search *search // nil once the stream is found, or cannot be found any more
}

func (f *finder) Write(p []byte) (int, error) {
	if f.search != nil {
		if id, done := f.search.read(p); done {
			f.id.Store(id) // before the server can reply
			f.search = nil
		}
	}
	return f.server.Write(p)
}

// search looks for the SYN_STREAM of the error stream.
type search struct {
	frames  frame.SPDY
	current bytes.Buffer // the current frame, up to maxHeadersFrame
	framer  *spdy.Framer // reads current, and keeps the state of the header compression
}

// read consumes the client's next bytes. It is done with an ID of 0 if it cannot read the client's headers.
func (s *search) read(p []byte) (id uint32, done bool) {
	for len(p) > 0 {
		n := s.frames.Step(p)
		s.current.Write(p[:min(n, maxHeadersFrame-s.current.Len())])
		p = p[n:]
		if !s.frames.Boundary() {
			continue
		}
		if id, err := s.errorStreamID(); id != 0 || err != nil {
			return id, true
		}
		s.current.Reset()
	}
	return 0, false
}

// errorStreamID returns the ID of the error stream if the current frame opens it, and 0 otherwise.
func (s *search) errorStreamID() (_ uint32, err error) {
	if kind := head(s.current.Bytes()).control(); kind != spdy.TypeSynStream && kind != spdy.TypeHeaders {
		return 0, nil
	}
	if s.framer == nil {
		s.framer, err = spdy.NewFramerWithOptions(io.Discard, &s.current,
			spdy.WithMaxHeaderCount(maxHeaders), spdy.WithMaxHeaderFieldSize(maxHeaderField))
		if err != nil {
			return 0, err
		}
	}
	read, err := s.framer.ReadFrame()
	if opened, ok := read.(*spdy.SynStreamFrame); ok && opened.Headers.Get("Streamtype") == "error" {
		return uint32(opened.StreamId), nil
	}
	return 0, err
}
