package httpclient

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// sendBuffer is how much of a streamed body is read at once.
	sendBuffer = 32 << 10
	// sendSlack surrounds the data with room for a chunk's size line, its
	// CRLF, and the last chunk.
	sendSlack = 16
	// lastWriteTimeout is how long a complete response waits for a sender that
	// has only to return from its last write.
	lastWriteTimeout = 50 * time.Millisecond
)

var errUnsentBody = errors.New("response complete before the request's body was sent")

var sendBuffers = sync.Pool{New: func() any { b := make([]byte, sendSlack+sendBuffer+sendSlack); return &b }}

// sender writes a request's body while the exchange awaits the response. It
// ends when the body does, when a write fails (the connection's end makes
// every write fail), or when the body's Read does.
type sender struct {
	x       *exchange
	timeout time.Duration // of each write; negative: none
	allRead atomic.Bool   // nothing is missing but the last write
	done    chan struct{}
	err     error // valid when done is closed
}

var requestBodyGuard = guard.At("request body")

func startSender(x *exchange, r *Request, timeout time.Duration) *sender {
	s := &sender{x: x, timeout: timeout, done: make(chan struct{})}
	payload := r.Payload
	body := r.Body
	length := r.ContentLength
	s.err = guard.ErrPanicked // until the sender ends in another way
	requestBodyGuard.Go(func() {
		switch {
		case payload != nil:
			s.err = s.sendPayload(payload)
		case length < 0:
			s.err = s.sendChunks(body)
		default:
			s.err = s.sendLength(body, length)
		}
		if errors.Is(s.err, ErrRequestBody) {
			x.c.kill(s.err) // the message cannot be completed
		}
		// This also applies after a failed write: the upstream may have responded before it closed, so
		// reading continues with a timeout.
		x.bodySent(timeout)
	}, func() {
		if errors.Is(s.err, guard.ErrPanicked) {
			x.c.kill(s.err)
		}
	}, func() { close(s.done) })
	return s
}

func (s *sender) write(p []byte) error {
	if s.timeout > 0 {
		_ = s.x.c.sock.SetWriteDeadline(time.Now().Add(s.timeout))
	}
	_, err := s.x.c.nc.Write(p)
	return err
}

func (s *sender) sendPayload(p []byte) error {
	for len(p) > 0 {
		n := min(len(p), 2*sendBuffer)
		s.allRead.Store(n == len(p))
		if err := s.write(p[:n]); err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}

func (s *sender) sendLength(body io.Reader, length int64) error {
	buf := sendBuffers.Get().(*[]byte)
	defer sendBuffers.Put(buf)
	for left := length; left > 0; {
		n, err := body.Read((*buf)[:min(left, sendBuffer)])
		left -= int64(n)
		s.allRead.Store(left == 0)
		if werr := s.write((*buf)[:n]); werr != nil {
			return werr
		}
		switch {
		case left == 0:
			return nil
		case err == io.EOF:
			return fmt.Errorf("%w: it ended %d bytes before its Content-Length of %d", ErrRequestBody, left, length)
		case err != nil:
			return fmt.Errorf("%w: %w", ErrRequestBody, err)
		}
	}
	return nil
}

func (s *sender) sendChunks(body io.Reader) error {
	buf := sendBuffers.Get().(*[]byte)
	defer sendBuffers.Put(buf)
	for {
		n, err := body.Read((*buf)[sendSlack : sendSlack+sendBuffer])
		start := sendSlack
		end := sendSlack + n
		if n > 0 {
			var size [sendSlack]byte
			line := append(strconv.AppendInt(size[:0], int64(n), 16), h1wire.CRLF...)
			start -= len(line)
			copy((*buf)[start:], line)
			end += copy((*buf)[end:], h1wire.CRLF)
		}
		if err == io.EOF {
			end += copy((*buf)[end:], "0\r\n\r\n")
			s.allRead.Store(true)
		}
		if end > start {
			if werr := s.write((*buf)[start:end]); werr != nil {
				return werr
			}
		}
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
			return fmt.Errorf("%w: %w", ErrRequestBody, err)
		}
	}
}

// finish reports whether the whole body went out, so that the connection can
// be used again. Otherwise it kills the connection, and does not wait for the sender.
func (s *sender) finish(clean bool) bool {
	if clean && s.allRead.Load() {
		timer := time.NewTimer(lastWriteTimeout)
		defer timer.Stop()
		select {
		case <-s.done:
		case <-timer.C:
		}
	}
	select {
	case <-s.done:
		return s.err == nil
	default:
	}
	s.x.c.kill(errUnsentBody)
	return false
}
