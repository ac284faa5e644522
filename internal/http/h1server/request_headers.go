package h1server

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
)

// refusal is the response to bytes that are not an acceptable request. It never quotes those bytes.
type refusal struct {
	code int
	why  string
}

func (r refusal) Error() string {
	return fmt.Sprintf("%d %s: %s", r.code, http.StatusText(r.code), r.why)
}

func badRequest(why string) error { return refusal{http.StatusBadRequest, why} }

var errRequestLine = badRequest("malformed request line")

// refuse sends the refusal and closes the connection, because the start of the next request is unknown.
func (c *serverConn) refuse(r refusal) {
	if f := c.server.Refused; f != nil {
		f(c.remote, r.code, r.why)
	}
	_ = c.nc.SetWriteDeadline(time.Now().Add(lingerIdle)) // fails on a closed connection, as the write does
	fmt.Fprintf(c.nc, "HTTP/1.1 %d %s\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n%v",
		r.code, http.StatusText(r.code), r)
	c.linger()
}

// maxEmptyLines may come before a request: old clients send one after a body
// (RFC 9112 §2.2).
const maxEmptyLines = 2

// readHeaders returns the next request's header block, all of whose lines end in CRLF. It is valid until the
// next read. An error is a [refusal], or the connection's.
func (c *serverConn) readHeaders() ([]byte, error) {
	rd := &c.rd
	limit := cmp.Or(c.server.MaxHeaderBytes, http.DefaultMaxHeaderBytes)
	var scan headerScan
	for skipped := 0; ; {
		data := rd.Peek()
		if skipped < maxEmptyLines && bytes.HasPrefix(data, h1wire.CRLF) {
			rd.Discard(len(h1wire.CRLF))
			skipped++
			scan = headerScan{}
			continue
		}
		end, err := scan.end(data[:min(len(data), limit)])
		switch {
		case err != nil:
			return nil, err
		case end > 0:
			rd.Discard(end)
			return data[:end], nil
		case len(data) >= limit:
			why := fmt.Sprintf("the request line and the header are longer than %d bytes", limit)
			return nil, refusal{http.StatusRequestHeaderFieldsTooLarge, why}
		case len(data) > 0 && c.state.CompareAndSwap(idle, readingHeaders):
			c.in.setDeadline(time.Now().Add(c.server.HeadTimeout))
		}
		if err := rd.Fill(); err == io.EOF && len(data) > 0 {
			return nil, badRequest("the header is incomplete")
		} else if err != nil {
			return nil, err
		}
	}
}

// headerScan finds the end of a header block that may arrive in pieces. It examines each byte only once.
type headerScan struct {
	seen    int  // how many bytes were scanned
	line    int  // where the last line begins
	checked bool // the request line was validated
}

// end returns the length of the header block at the beginning of data; 0 if it is incomplete. A client that
// speaks something else, such as TLS, is refused without waiting for more.
func (s *headerScan) end(data []byte) (int, error) {
	for {
		i := bytes.IndexByte(data[s.seen:], '\n')
		if i < 0 {
			break
		}
		s.seen += i + 1
		switch line := data[s.line:s.seen]; {
		case !bytes.HasSuffix(line, h1wire.CRLF):
			// RFC 9112 §2.2 allows it, but another proxy may see one line where we see two.
			return 0, badRequest("a line ends in LF instead of CRLF")
		case len(line) == len(h1wire.CRLF):
			return s.seen, nil
		}
		s.line = s.seen
	}
	s.seen = len(data)
	if len(data) > 0 && !h1wire.IsTokenByte(data[0]) && data[0] != '\r' {
		return 0, errRequestLine
	}
	if s.line > 0 && !s.checked {
		s.checked = true
		line, _, _ := bytes.Cut(data, h1wire.CRLF)
		return 0, parseRequestLine(new(http.Request), string(line))
	}
	return 0, nil
}
