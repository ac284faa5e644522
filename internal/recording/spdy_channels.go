package recording

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/moby/spdystream/spdy"

	"github.com/kuberelay/kuberelay/proxy/frame"
)

// spdyStreams holds the ID of each channel's stream, or 0 if the client has not opened it. The readers
// of both directions share it.
type spdyStreams [channels]atomic.Uint32

func (s *spdyStreams) find(id uint32) (channel, bool) {
	for c := range channels {
		if id != 0 && s[c].Load() == id {
			return c, true
		}
	}
	return 0, false
}

func (s *spdyStreams) open(f *spdy.SynStreamFrame) error {
	c := slices.Index(channelNames[:], f.Headers.Get("Streamtype"))
	if c < 0 {
		return errors.New("a SPDY stream of an unknown type")
	}
	if _, taken := s.find(uint32(f.StreamId)); taken || !s[c].CompareAndSwap(0, uint32(f.StreamId)) {
		return errors.New("a SPDY stream whose ID or type is taken")
	}
	return nil
}

// spdyChannels reads a connection that has one stream for each channel.
type spdyChannels struct {
	frames  spdyFrames
	streams *spdyStreams
}

func (s *spdyChannels) unfinished() int { return s.frames.got }

func (s *spdyChannels) read(pieces []piece, p []byte) (_ []piece, err error) {
	for len(p) > 0 && err == nil {
		var part spdyPart
		part, p, err = s.frames.next(p)
		switch c, known := s.streams.find(part.stream); {
		case part.opened != nil:
			err = s.streams.open(part.opened)
		case len(part.data) == 0:
			continue
		case !known:
			err = fmt.Errorf("data on the unknown SPDY stream %d", part.stream)
		default:
			pieces, err = appendPiece(pieces, s.frames.fromClient, c, part.data)
		}
	}
	return pieces, err
}

func (s *spdyChannels) output(data []byte) []byte { return s.frame(stdout, false, data) }

func (s *spdyChannels) ending(message []byte) []byte {
	return s.frame(status, true, message)
}

// frame returns a data frame, or nil if the client has not opened the channel's stream.
func (s *spdyChannels) frame(on channel, fin bool, data []byte) []byte {
	id := s.streams[on].Load()
	if id == 0 {
		return nil
	}
	return frame.SPDYData(id, fin, data)
}
