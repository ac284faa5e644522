package resume

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/frame"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// bufferSize is small, because a stream over HTTP/1.1 may hold its buffer for minutes while it
// waits, and there may be thousands of streams.
const bufferSize = 8 << 10

var buffers = sync.Pool{New: func() any { return new([bufferSize]byte) }}

// errEndedEarly means that a response ended cleanly although the stream is not over.
var errEndedEarly = errors.New("the server ended the stream before its time")

// reader copies the bodies of a stream's responses to the client, and knows the client's position
// in the stream.
type reader struct {
	client  *client
	source  *forward.Source
	outages *outages

	resp         *http.Response // the last response that was accepted, if any
	follower     follower       // nil if the stream cannot be resumed
	frames       frame.Watch    // tracks frame boundaries if there is no follower
	since        time.Time      // when reading from resp began
	bytesAtStart int64          // how many bytes the client had received by then
	resumable    bool           // the last value that markResumable passed to the body of resp
}

// log returns the follower if it follows a log, and nil otherwise.
func (r *reader) log() *followedLog {
	log, _ := r.follower.(*followedLog)
	return log
}

// progressed reports whether the client has received anything from the current response.
func (r *reader) progressed() bool { return r.client.Result.Bytes > r.bytesAtStart }

// served reports whether the current response has worked: it has progressed, or has stayed open as a quiet one does.
func (r *reader) served() bool { return r.progressed() || time.Since(r.since) >= MinResumeInterval }

// read passes the body on. over is true at the stream's normal end. If over is false and there is
// no error, the body is idle, and the stream can be parked.
func (r *reader) read() (over bool, _ error) {
	if r.follower == nil {
		return r.readBytes()
	}
	return r.readFrames()
}

// readBytes passes on a stream that cannot be resumed. Everything that can be read without blocking
// is sent before the next blocking read, so that no event waits in a buffer.
func (r *reader) readBytes() (over bool, err error) {
	buf, _ := buffers.Get().(*[bufferSize]byte)
	defer buffers.Put(buf)
	if r.resp.ContentLength < 0 && !forward.Ready(r.resp.Body) { // send the header now, without waiting for the body
		err = r.client.Flush()
	}
	for err == nil && !idle(r.resp.Body) {
		err = r.passBytes(buf[:])
	}
	if err == io.EOF && !r.client.Result.WriteFailed {
		return true, nil
	}
	return false, err
}

// passBytes reads once and writes what it has read. A stream that is being stopped is cut off after
// its last complete frame.
func (r *reader) passBytes(buf []byte) error {
	n, err := forward.ReadAvailable(r.resp.Body, buf)
	if n == 0 {
		return err
	}
	if ended := flight.Ended(r.client.HTTP.Context()); ended != nil { // as in passFrames
		return ended
	}
	p := buf[:n]
	if r.client.beginFrame(false) {
		r.frames.Advance(p)
	} else {
		wasWhole := r.frames.Boundary()
		p = r.frames.Cut(p)
		if wasWhole && !r.frames.Boundary() {
			return errDrained
		}
	}
	r.client.control.At(r.frames.Boundary(), false)
	if err := r.client.Write(p); err != nil {
		return err
	}
	switch {
	case r.client.control.Ending() != nil && r.frames.Boundary():
		return errDrained
	case err == nil && r.resp.ContentLength != r.client.Result.Bytes:
		return r.client.Flush()
	}
	return err
}

// attach starts reading from the accepted response, for a stream that has a follower.
func (r *reader) attach() error {
	r.since = time.Now()
	r.bytesAtStart = r.client.Result.Bytes
	r.resumable = false
	r.markResumable()
	r.client.register(r.source, r.follower.Whole(), r.follower.Resumable())
	if groups := groupsIfUnknown(r.client.Request); groups != nil {
		groups.RefreshSoon()
	}
	if mayBeCustom(r.client.Request) {
		r.source.KeepCaches()
	}
	r.log().startReplayTimer()
	return r.client.Flush() // send the header now, without waiting for an event
}

// markResumable tells an HTTP/2 body whether the stream could be resumed after [h2client.ErrEvicted]. It is
// called before each write, since the client may stall in any write.
func (r *reader) markResumable() {
	if resumable := r.follower.Resumable(); resumable != r.resumable {
		r.resumable = resumable
		h2client.SetResumable(r.resp.Body, resumable)
	}
}

// readFrames passes on complete frames, so that another API server can continue after any of them.
func (r *reader) readFrames() (over bool, err error) {
	buf := newFrameBuffer(r.resp.Body)
	defer buf.release()
	for err == nil && !over && (buf.held > 0 || !idle(r.resp.Body)) {
		over, err = r.passFrames(&buf)
	}
	if err := r.client.send(nil); err != nil { // the rest of a batch
		return false, err
	}
	return over, err
}

// passFrames reads once, and sends the frames that are complete. over is true at the end of the
// stream.
func (r *reader) passFrames(buf *frameBuffer) (over bool, _ error) {
	read, full, readErr := buf.read(r.resp.Body)
	if ended := flight.Ended(r.client.HTTP.Context()); ended != nil {
		// An event may have been read before the revocation interrupted the body.
		return false, ended
	}
	log := r.log()
	isLog := log != nil
	rest, err := r.pass(read, full && buf.pooled != nil)
	buf.keep(read[len(read)-rest:], full)
	if readErr == io.EOF { // only now is it known whether a watch has had an ERROR event, or a log has time stamps
		over = r.follower.Over(time.Now()) || !isLog && r.client.slow
	}
	if err == nil && over && rest > 0 {
		_, err = r.pass(buf.data[:rest], true)
	}
	if err != nil {
		return false, err
	}
	whole := r.follower.Whole()
	if whole && rest == 0 && !full {
		buf.shrink()
	}
	switch {
	case isLog && log.Full():
		return true, nil
	case whole && r.client.control.Ending() != nil:
		return false, errDrained
	case whole && r.client.control.Leaving() != nil:
		r.source.Canceler()(r.client.control.Leaving())
		return false, r.client.control.Leaving()
	case readErr == io.EOF && isLog && log.replay != nil:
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
func (r *reader) pass(p []byte, flush bool) (rest int, _ error) {
	log := r.log()
	if log != nil && len(p) > 0 {
		if err := log.readHeads(p); err != nil {
			return 0, err
		}
	}
	wasReplaying := log.replaying()
	r.endCompression()
	if flush && r.follower.Whole() { // the follower may pass on the first piece of a frame
		flush = r.client.beginFrame(r.follower.Resumable())
	}
	frames, rest, broken := r.follower.Pass(p, flush)
	r.client.control.At(r.follower.Whole(), r.follower.Resumable()) // a drain may come during the write
	replayCompleted := wasReplaying && !log.replaying() && broken == nil
	if len(frames) > 0 || replayCompleted {
		r.outages.confirm()
	}
	log.resetReplayTimer() // before the write, which may take longer than the timer
	r.markResumable()
	if r.client.gzip != nil && forward.Ready(r.resp.Body) && r.client.gzip.add(frames) {
		return rest, broken
	}
	if err := r.client.send(frames); err != nil {
		return rest, err
	}
	return rest, broken
}

// endCompression turns compression off once the client has been sent all initial events.
func (r *reader) endCompression() {
	gzip := r.client.gzip
	if watch, ok := r.follower.(*stream.Watch); ok && gzip != nil && !gzip.store && gzip.batched == 0 {
		version, _ := watch.Position()
		gzip.store = version > 0
	}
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
	if canPark(body) {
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
