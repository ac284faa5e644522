package forward

import (
	"io"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/proxy/answer"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/replay"
)

// Body is the body of the client's request. It may still be arriving when the response is there.
type Body struct {
	// Payload is the whole body, if that was read before the first attempt.
	Payload []byte
	stream  *replay.Body // nil: there is no body, or it is in Payload
}

// Streamed reports whether the body is too large for Payload.
func (b *Body) Streamed() bool { return b.stream != nil }

func (b *Body) empty() bool { return b.stream == nil && b.Payload == nil }

// rewindable reports whether another attempt can send the whole body.
func (b *Body) rewindable() bool { return b.stream == nil || b.stream.Rewindable() }

func (b *Body) release() {
	if b.stream != nil {
		b.stream.Release()
		b.stream = nil
	}
}

// PayloadSize is the largest body that is read before the first attempt, so
// that head and body go out in one write.
const PayloadSize = 16 << 10

// payloadTime is how long a client may take to send such a body: as long as the
// API server gives it for the whole request.
const payloadTime = time.Minute

// readBody reads a small body whole and prepares a larger one for replay. It
// fails when the client broke off.
func (r *Request) readBody() *Failure {
	switch {
	case r.HTTP.Body == nil, r.HTTP.Body == http.NoBody, r.HTTP.ContentLength == 0:
		return nil
	case r.Protocol != "":
		return &Failure{Answer: answer.BadRequest("an upgrade request cannot have a body")}
	}
	body := r.HTTP.Body
	if n := r.HTTP.ContentLength; n > 0 && n <= PayloadSize || n < 0 && r.Reviewer != nil && r.Reviewer.NeedsPayload() {
		payload, f := r.readInTime(func() ([]byte, error) { return readPayload(body, n) })
		if f != nil {
			return f
		}
		if len(payload) <= PayloadSize {
			r.Body.Payload = payload
			return nil
		}
		_ = http.NewResponseController(r.Writer).SetReadDeadline(time.Time{})
		body = &peekedBody{ReadCloser: body, head: payload}
	}
	r.Body.stream = replay.New(body, r.Cluster.Pool.Config().Retry.MaxBodyBytes)
	return nil
}

// ReadPayload reads a streamed body into Payload. fits is false if the body has more than limit
// bytes; the request cannot be sent then.
func (r *Request) ReadPayload(limit int64) (fits bool, f *Failure) {
	if !r.Body.Streamed() {
		return true, nil
	}
	if r.HTTP.ContentLength > limit {
		return false, nil
	}
	payload, f := r.readInTime(func() ([]byte, error) { return io.ReadAll(io.LimitReader(r.Body.stream.Reader(), limit+1)) })
	if f != nil || int64(len(payload)) > limit {
		return false, f
	}
	r.Body.release()
	r.Body.Payload = payload
	return true, nil
}

// readInTime reads from the client's body within payloadTime.
func (r *Request) readInTime(read func() ([]byte, error)) ([]byte, *Failure) {
	_ = http.NewResponseController(r.Writer).SetReadDeadline(time.Now().Add(payloadTime)) // it ends with the body
	if ended := flight.Ended(r.HTTP.Context()); ended != nil {
		return nil, FailureEnded(ended) // the deadline of the ended request may just have been replaced
	}
	payload, err := read()
	if err == nil {
		return payload, nil
	}
	if ended := flight.Ended(r.HTTP.Context()); ended != nil {
		return nil, FailureEnded(ended)
	}
	return nil, &Failure{Answer: answer.BadRequest("cannot read the request's body: " + err.Error()), Cause: err}
}

// readPayload reads a body of n bytes. If n is below 0, the length is not known: then it
// reads to the end, or one byte more than PayloadSize.
func readPayload(body io.Reader, n int64) ([]byte, error) {
	if n < 0 {
		return io.ReadAll(io.LimitReader(body, PayloadSize+1))
	}
	payload := make([]byte, n)
	_, err := io.ReadFull(body, payload)
	return payload, err
}
