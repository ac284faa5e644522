package proxy

import (
	"io"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/replay"
)

// payloadSize is the largest body that is read before the first attempt, so
// that head and body go out in one write.
const payloadSize = 16 << 10

// payloadTime is how long a client may take to send such a body: as long as the
// API server gives it for the whole request.
const payloadTime = time.Minute

// readBody reads a small body whole and prepares a larger one for replay. It
// fails when the client broke off.
func (x *exchange) readBody() *failure {
	switch {
	case x.r.Body == nil, x.r.Body == http.NoBody, x.r.ContentLength == 0:
		return nil
	case x.protocol != "":
		return &failure{answer: answerBadRequest("an upgrade request cannot have a body")}
	}
	body := x.r.Body
	if n := x.r.ContentLength; n > 0 && n <= payloadSize || n < 0 && x.mode.reads(x) {
		payload, f := readInTime(x, func() ([]byte, error) { return readPayload(body, n) })
		if f != nil {
			return f
		}
		if len(payload) <= payloadSize {
			x.out.request.Payload = payload
			return nil
		}
		_ = http.NewResponseController(x.w).SetReadDeadline(time.Time{})
		body = &peekedBody{ReadCloser: body, head: payload}
	}
	x.upload.body = replay.New(body, x.cluster.Pool.Config().Retry.MaxBodyBytes)
	return nil
}

// readInTime reads from the client's body within payloadTime.
func readInTime(x *exchange, read func() ([]byte, error)) ([]byte, *failure) {
	_ = http.NewResponseController(x.w).SetReadDeadline(time.Now().Add(payloadTime)) // it ends with the body
	if ended := flight.Ended(x.r.Context()); ended != nil {
		return nil, failureEnded(ended) // the deadline of [unblocked.end] may just have been replaced
	}
	payload, err := read()
	if err == nil {
		return payload, nil
	}
	if ended := flight.Ended(x.r.Context()); ended != nil {
		return nil, failureEnded(ended)
	}
	return nil, &failure{answer: answerBadRequest("cannot read the request's body: " + err.Error()), cause: err}
}

// readPayload reads a body of n bytes. If n is below 0, the length is not known: then it
// reads to the end, or one byte more than payloadSize.
func readPayload(body io.Reader, n int64) ([]byte, error) {
	if n < 0 {
		return io.ReadAll(io.LimitReader(body, payloadSize+1))
	}
	payload := make([]byte, n)
	_, err := io.ReadFull(body, payload)
	return payload, err
}

// hangUp closes the client's connection, or resets its stream. Without it the server
// would end the answer, or send an empty one, as if all were well.
func (u *upload) hangUp() {
	if stream, ok := u.w.(interface{ Abort() }); ok {
		stream.Abort()
		return
	}
	conn, _, err := http.NewResponseController(u.w).Hijack()
	if err != nil {
		return
	}
	if tcp, ok := conn.(interface{ SetLinger(sec int) error }); ok && !u.r.ProtoAtLeast(1, 1) {
		// In HTTP/1.0 the connection's end is also the answer's: only a reset says
		// that the answer is broken off. On error the connection is closed already.
		_ = tcp.SetLinger(0)
	}
	conn.Close()
}
