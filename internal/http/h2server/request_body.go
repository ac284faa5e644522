package h2server

import (
	"io"
	"net/http"
	"time"
)

// body is a request's body. Another goroutine may still be reading it when the handler returns.
type body struct {
	from    io.Reader
	context *requestContext

	lock chan struct{} // held during a read; guards err
	err  error
}

func newBody(from io.Reader, c *requestContext) *body {
	return &body{from: from, context: c, lock: make(chan struct{}, 1)}
}

func (b *body) Read(p []byte) (n int, err error) {
	b.lock <- struct{}{}
	defer func() { <-b.lock }()
	if b.err == nil {
		n, b.err = b.from.Read(p)
		b.context.cancelIfStreamEnded()
	}
	return n, b.err
}

// Close does nothing: the body ends with its stream.
func (*body) Close() error { return nil }

// discard flushes a refusal, and gives the client a moment to stop sending. net/http would reset the stream
// right after the refusal, as RFC 9113 allows, and curl 7.88 then loses the refusal.
func (b *body) discard(control *http.ResponseController) {
	_ = control.SetReadDeadline(time.Now().Add(replyTime)) // never fails
	_ = control.Flush()                                    // fails as the read does
	b.lock <- struct{}{}
	defer func() { <-b.lock }()
	if b.err == nil {
		b.err = http.ErrBodyReadAfterClose
		_, _ = io.Copy(io.Discard, b.from) // any error ends the wait
	}
}
