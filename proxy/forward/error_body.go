package forward

import (
	"io"
	"net/http"
	"time"
)

// peekLimit is how many bytes of an error response's body are read ahead to classify the attempt's
// outcome.
const peekLimit = 4 << 10

// peekTime is how long reading those bytes may take. After that the attempt is abandoned, because
// another server may respond.
const peekTime = 5 * time.Second

// needsErrorBody reports whether the outcome of a response with this status depends on its body.
func needsErrorBody(code int) bool {
	return code == http.StatusUnauthorized || code == http.StatusTooManyRequests ||
		code >= http.StatusInternalServerError
}

// peekedBody is a body whose first bytes were read ahead.
type peekedBody struct {
	io.ReadCloser
	unread []byte // the bytes that were read ahead, and that Read has not returned yet
	seen   []byte // all bytes that peekBody read ahead
	err    error  // if not nil, Read returns it after unread, in place of the rest of the body
}

func (p *peekedBody) Read(b []byte) (int, error) {
	if len(p.unread) > 0 {
		n := copy(b, p.unread)
		p.unread = p.unread[n:]
		return n, nil
	}
	if p.err != nil {
		return 0, p.err
	}
	return p.ReadCloser.Read(b)
}

// ReplaceBody returns a body that yields content and then err. Closing that body closes the
// original.
func ReplaceBody(original io.ReadCloser, content []byte, err error) io.ReadCloser {
	return &peekedBody{ReadCloser: original, unread: content, err: err}
}

// peekBody returns the first bytes of a response's body. Later reads still begin at
// the first byte.
func peekBody(resp *http.Response) []byte {
	if p, ok := resp.Body.(*peekedBody); ok {
		return p.seen
	}
	p := &peekedBody{ReadCloser: resp.Body}
	buf := make([]byte, peekLimit)
	n := 0
	for n < len(buf) && p.err == nil {
		var m int
		m, p.err = p.ReadCloser.Read(buf[n:])
		n += m
		if resp.ContentLength < 0 && m > 0 {
			break // the body is a stream, so do not wait for more than its first piece
		}
	}
	p.unread = buf[:n]
	p.seen = buf[:n]
	resp.Body = p
	return p.seen
}

// discard closes the body of an unwanted response, which releases its connection. resp may be nil.
func discard(resp *http.Response) {
	if resp != nil {
		resp.Body.Close()
	}
}
