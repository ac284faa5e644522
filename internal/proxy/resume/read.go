package resume

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// bufferSize is small, because a stream over HTTP/1.1 may hold its buffer for minutes while it
// waits, and there may be thousands of streams.
const bufferSize = 8 << 10

var buffers = sync.Pool{New: func() any { return new([bufferSize]byte) }}

// slowClient is how long a write to the client may take before the client counts as slow. If the
// API server ends the stream after such a write, the client is taken to be the cause.
const slowClient = 5 * time.Second

// errEndedEarly means that a response ended cleanly although the stream is not over.
var errEndedEarly = errors.New("the API server ended the stream before its time")

// readBytes passes on a stream that cannot be resumed. Everything that can be read without blocking
// is sent before the next blocking read, so that no event waits in a buffer.
func (s *Stream) readBytes() state {
	buf, _ := buffers.Get().(*[bufferSize]byte)
	defer buffers.Put(buf)
	var err error
	if s.resp.ContentLength < 0 && !forward.Ready(s.resp.Body) { // send the header now, without waiting for the body
		err = s.Flush()
	}
	for err == nil {
		if idle(s.resp.Body) {
			return parked
		}
		err = s.passBytes(buf[:])
	}
	if err == io.EOF && !s.Result.WriteFailed {
		return s.complete()
	}
	l := &loss{err: err, cause: s.source.Cause()}
	l.reason = s.resumeReason(err, l.cause)
	if (l.reason == resumeLost || l.reason == resumeDown) && s.resp.StatusCode == http.StatusOK && resumeEnabled(s.Cluster) {
		s.beginOutage(l)
		s.endOutage(resumeImpossible)
	}
	return s.endEarly(err, l.cause, s.frames.Boundary())
}

// passBytes reads once and writes what it has read. A stream that is being stopped is cut off after
// its last complete frame.
func (s *Stream) passBytes(buf []byte) error {
	n, err := forward.ReadAvailable(s.resp.Body, buf)
	if n == 0 {
		return err
	}
	if ended := flight.Ended(s.HTTP.Context()); ended != nil { // as in passFrames
		return ended
	}
	p := buf[:n]
	if s.control.Ending() != nil {
		p = s.frames.Cut(p)
	} else {
		s.frames.Advance(p)
	}
	s.control.At(s.frames.Boundary(), false)
	if err := s.Write(p); err != nil {
		return err
	}
	switch {
	case s.control.Ending() != nil && s.frames.Boundary():
		return errDrained
	case err == nil && s.resp.ContentLength != s.Result.Bytes:
		return s.Flush()
	}
	return err
}

// attach starts reading from the accepted response, for a stream that has a follower.
func (s *Stream) attach() state {
	s.since, s.bytesAtStart = time.Now(), s.Result.Bytes
	s.register(s.follower.Whole(), s.follower.Resumable())
	if groups := groupsIfUnknown(s.Request); groups != nil {
		groups.RefreshSoon()
	}
	if mayBeCustom(s.Request) {
		s.source.KeepCaches()
	}
	s.startReplayTimer()
	if err := s.Flush(); err != nil { // send the header now, without waiting for an event
		return s.interrupted(err)
	}
	return reading
}

// readFrames passes on complete frames, so that another API server can continue after any of them.
func (s *Stream) readFrames() state {
	buf := newFrameBuffer(s.resp.Body)
	defer buf.release()
	for buf.held > 0 || !idle(s.resp.Body) {
		switch over, err := s.passFrames(&buf); {
		case err != nil:
			return s.interrupted(err)
		case over:
			return s.complete()
		}
	}
	return parked
}

// passFrames reads once, and sends the frames that are complete. over is true at the end of the
// stream.
func (s *Stream) passFrames(buf *frameBuffer) (over bool, _ error) {
	read, full, readErr := buf.read(s.resp.Body)
	if ended := flight.Ended(s.HTTP.Context()); ended != nil {
		// An event may have been read before the revocation interrupted the body.
		return false, ended
	}
	log, isLog := s.follower.(*stream.Log)
	over = !isLog && readErr == io.EOF && (s.clientSlow || s.follower.Over(time.Now()))
	rest, err := s.pass(read, full && buf.pooled != nil)
	buf.keep(read[len(read)-rest:], full)
	if isLog && readErr == io.EOF { // only now is it known whether the log has time stamps
		over = log.Over(time.Now())
	}
	if err == nil && over && rest > 0 {
		_, err = s.pass(buf.data[:rest], true)
	}
	if err != nil {
		return false, err
	}
	whole := s.follower.Whole()
	s.control.At(whole, s.follower.Resumable())
	if whole && rest == 0 && !full {
		buf.shrink()
	}
	s.resetReplayTimer()
	switch {
	case isLog && log.Full():
		return true, nil
	case whole && s.control.Ending() != nil:
		return false, errDrained
	case whole && s.control.Leaving() != nil:
		s.source.Canceler()(s.control.Leaving())
		return false, s.control.Leaving()
	case readErr == io.EOF && s.replay != nil:
		return false, errNoReplay
	case over:
		return true, nil
	case readErr == io.EOF && (rest == 0 || isLog):
		return false, errEndedEarly
	}
	return false, readErr
}

// pass gives p to the follower and sends the result to the client. It returns how many bytes at the
// end of p were not consumed. flush is true if no more bytes can be added to p.
func (s *Stream) pass(p []byte, flush bool) (rest int, _ error) {
	wasReplaying := s.replaying()
	frames, rest, broken := s.follower.Pass(p, flush)
	if len(frames) > 0 || wasReplaying && !s.replaying() && broken == nil {
		s.confirm()
	}
	if err := s.send(frames); err != nil {
		return rest, err
	}
	return rest, broken
}

// send writes to the client and flushes.
func (s *Stream) send(p []byte) error {
	if len(p) == 0 {
		return nil
	}
	began := time.Now()
	if err := s.Write(p); err != nil {
		return err
	}
	err := s.Flush()
	s.clientSlow = time.Since(began) > slowClient
	return err
}

// frameBuffer holds the start of an incomplete frame. A stream that cannot be parked blocks in
// Read, and uses only a few hundred bytes of buffer meanwhile.
type frameBuffer struct {
	data   []byte // the buffer in use: small or pooled
	held   int    // how many bytes at the start of data are held
	small  []byte // nil if the stream can be parked
	pooled *[bufferSize]byte
}

func newFrameBuffer(body io.Reader) (b frameBuffer) {
	if parks(body) {
		b.grow()
	} else {
		b.small = make([]byte, 256)
		b.data = b.small
	}
	return b
}

// read adds to the bytes that are held, and returns all of them.
func (b *frameBuffer) read(body io.Reader) (read []byte, full bool, err error) {
	n, err := forward.ReadAvailable(body, b.data[b.held:])
	n += b.held
	return b.data[:n], n == len(b.data), err
}

// keep holds the unconsumed rest of what was read. full is true if the read filled the buffer, so
// that more data may be waiting.
func (b *frameBuffer) keep(rest []byte, full bool) {
	if b.pooled == nil && (len(rest) > 0 || full) {
		b.grow()
	}
	b.held = copy(b.data, rest)
}

func (b *frameBuffer) grow() {
	b.pooled, _ = buffers.Get().(*[bufferSize]byte)
	b.data = b.pooled[:]
}

// shrink switches back to the small buffer, if there is one. It must be called only while no bytes
// are held.
func (b *frameBuffer) shrink() {
	if b.small != nil {
		b.release()
		b.data = b.small
	}
}

func (b *frameBuffer) release() {
	if b.pooled != nil {
		buffers.Put(b.pooled)
		b.pooled = nil
	}
}
