package forward

import (
	"io"
	"net/http"
	"strings"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
)

// awaitBody holds back the headers of a read's response until the body has begun. If the upstream
// is lost before that, the attempt counts as failed, and the read can be retried.
//
// awaitBody does not wait where headers may arrive long before the body. That applies to servers
// behind the API server, and to unknown paths of a gateway, where kuberelay cannot recognise a
// watch.
func (x *exchange) awaitBody() {
	resp := x.attempt.resp
	defer h2client.Commit(resp.Body)
	body, ok := resp.Body.(awaitable)
	if !ok || x.LongRunning || x.HTTP.Method != http.MethodGet || needsErrorBody(resp.StatusCode) {
		return
	}
	if x.MayBeAggregated() {
		return
	}
	if !x.Target.IsResource && NestsAPI(x.Path) {
		return
	}
	err := body.Await()
	if err == nil && resp.ContentLength < 0 && x.Target.IsResource &&
		isDocument(firstValue(resp.Header, "Content-Type")) {
		resp.Body, err = readAhead(body)
	}
	if err != nil {
		x.attempt.resp = nil
		x.attempt.err = err
	}
}

// awaitable is the body of a response of package httpclient or h2client.
type awaitable interface {
	io.ReadCloser
	ready
	Await() error
}

// isDocument reports whether a content type is that of an object or a list, which a client can use
// only when it is complete. The API server sends all but the shortest of these bodies in chunks.
func isDocument(contentType string) bool {
	return strings.HasPrefix(contentType, "application/json") ||
		strings.HasPrefix(contentType, "application/vnd.kubernetes.protobuf")
}

// aheadBody is a body whose first bytes were read into a buffer from tunnelBuffers.
type aheadBody struct {
	awaitable
	buffer *[]byte // nil once the buffer is back in its pool
	unread []byte
	ended  bool // the buffer has the whole body
}

// readAhead reads a body to its end, or until a buffer is full.
func readAhead(body awaitable) (io.ReadCloser, error) {
	a := &aheadBody{awaitable: body}
	a.buffer, _ = tunnelBuffers.Get().(*[]byte)
	for buf := *a.buffer; len(a.unread) < len(buf) && !a.ended; {
		n, err := body.Read(buf[len(a.unread):])
		a.unread = buf[:len(a.unread)+n]
		a.ended = err == io.EOF
		if err != nil && !a.ended {
			_ = a.Close()
			return nil, err
		}
	}
	return a, nil
}

func (a *aheadBody) Read(p []byte) (int, error) {
	if len(a.unread) == 0 {
		return a.awaitable.Read(p)
	}
	n := copy(p, a.unread)
	if a.unread = a.unread[n:]; len(a.unread) == 0 && a.ended {
		return n, io.EOF
	}
	return n, nil
}

func (a *aheadBody) Ready() bool { return len(a.unread) > 0 || a.awaitable.Ready() }

func (a *aheadBody) Close() error {
	if a.buffer != nil {
		tunnelBuffers.Put(a.buffer)
		a.buffer = nil
		a.unread = nil
	}
	return a.awaitable.Close()
}
