package forward

import (
	"io"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/replay"
)

// Body is the body of the client's request. The client may still be sending it when the response
// arrives.
type Body struct {
	// Payload is the whole body, if that was read before the first attempt.
	Payload  []byte
	stream   *replay.Body // nil if there is no body, or if the body is in Payload
	buffered []byte       // all of stream, if [Request.bufferBody] has read it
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
		b.buffered = nil
	}
}

// releaseBody frees the request's body. Its buffer is reused only after a single attempt over HTTP/2, because the
// goroutine that sends a body over HTTP/1.1 may outlive its attempt.
func (x *exchange) releaseBody() {
	if x.Body.buffered != nil && x.Result.Attempts == 1 && x.attempt.resp != nil && x.attempt.resp.ProtoMajor == 2 {
		discard(x.attempt.resp) // ends the upload
		x.Body.stream.Recycle()
	}
	x.Body.release()
}

// PayloadSize is the size of the largest body that is read before the first attempt, so that the
// header and the body are sent in one write.
const PayloadSize = 16 << 10

// payloadTime is how long a client may take to send such a body. The API server allows the same
// time for a whole request.
const payloadTime = time.Minute

// readBody reads a small body completely, and prepares a larger one for replay. It fails if the
// client does not send the whole of a small body.
func (r *Request) readBody() *Failure {
	switch {
	case r.HTTP.Body == nil, r.HTTP.Body == http.NoBody, r.HTTP.ContentLength == 0:
		return nil
	case r.Protocol != "":
		return &Failure{Answer: localreply.BadRequest("an upgrade request cannot have a body")}
	}
	body := r.HTTP.Body
	n := r.HTTP.ContentLength
	small := n > 0 && n <= PayloadSize
	unsizedButNeeded := n < 0 && r.Reviewer != nil && r.Reviewer.NeedsPayload()
	if small || unsizedButNeeded {
		payload, f := r.readInTime(body, n, PayloadSize)
		if f != nil {
			return f
		}
		if len(payload) <= PayloadSize {
			r.Body.Payload = payload
			return nil
		}
		_ = http.NewResponseController(r.Writer).SetReadDeadline(time.Time{})
		body = &peekedBody{ReadCloser: body, unread: payload}
	}
	r.Body.stream = replay.New(r.Account.name(), body, r.Cluster.Pool.Config().Retry.MaxBodyBytes)
	return nil
}

// bufferBody tries to read a large body before the first attempt, because only a body in memory can use
// HTTP/2. It returns how long that took. Pods and Services, and requests with the client's own credential, get
// their bodies over HTTP/1.1 as they arrive.
func (r *Request) bufferBody() time.Duration {
	if !r.Body.Streamed() || r.LongRunning {
		return 0
	}
	if injected := r.Sender.Header(http.Header{}, "https"); !injected {
		return 0
	}
	began := time.Now()
	r.Body.buffered = r.Body.stream.Buffer(r.HTTP.Context(), r.HTTP.ContentLength)
	return time.Since(began)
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
	payload, f := r.readInTime(r.Body.stream.Reader(), -1, limit)
	if f != nil || int64(len(payload)) > limit {
		return false, f
	}
	r.Body.release()
	r.Body.Payload = payload
	return true, nil
}

// readInTime reads from the client's body within payloadTime. It reads n bytes. If n is negative, it
// reads to the end, but at most limit+1 bytes.
func (r *Request) readInTime(body io.Reader, n, limit int64) (payload []byte, _ *Failure) {
	// The deadline is cleared at the end of the body.
	_ = http.NewResponseController(r.Writer).SetReadDeadline(time.Now().Add(payloadTime))
	if ended := flight.Ended(r.HTTP.Context()); ended != nil {
		// Ending a request interrupts the read with a deadline, which the call above may have replaced.
		return nil, FailureEnded(ended)
	}
	var err error
	if n < 0 {
		payload, err = io.ReadAll(io.LimitReader(body, limit+1))
	} else {
		payload = make([]byte, n)
		_, err = io.ReadFull(body, payload)
	}
	if err == nil {
		return payload, nil
	}
	if ended := flight.Ended(r.HTTP.Context()); ended != nil {
		return nil, FailureEnded(ended)
	}
	return nil, &Failure{Answer: localreply.BadRequest("cannot read the request's body: " + err.Error()), Cause: err}
}
