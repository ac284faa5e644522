package httpclient

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
)

// inlineBody is the largest body in memory that is written together with the headers, by the caller's
// goroutine: it fits one TLS record and any send buffer.
const inlineBody = 16 << 10

// Request is one request in the form in which it is written. The zero value
// of every field but Method, Target and Host is meaningful. It is only read,
// and may be used again (for another attempt) unless it has a Body.
type Request struct {
	Method string
	// Target is the request-target: path and query exactly as they go
	// upstream, "/api/v1/pods?limit=5".
	Target string
	// Host is the Host header's value.
	Host string
	// Header goes upstream except the fields that frame the message:
	// Host, Content-Length, Transfer-Encoding, Trailer, and, unless it is
	// an upgrade, Connection, Keep-Alive, Proxy-Connection and Upgrade.
	// Nothing is added, no User-Agent and no Accept-Encoding. Names or
	// values with characters that could end a field are refused.
	Header http.Header

	// Payload is a body in memory; it can be sent any number of times.
	Payload []byte
	// Body is a body to stream, when Payload is nil. A goroutine reads it while the response is awaited,
	// since the upstream may respond early. When the response is over before the Body is, the connection is
	// closed; the goroutine ends when its Read returns, which the caller has to bring about. It may still be
	// in Read after Do has returned, and after the response's end, which the body of an h1server request
	// allows. Do never closes it.
	Body io.Reader
	// ContentLength is Body's length; -1 when unknown (sent chunked).
	ContentLength int64

	// HeaderTimeout overrides Options.HeaderTimeout; negative: none.
	HeaderTimeout time.Duration
	// FailFast says that the client has another way to the cluster, so that a new connection
	// never takes longer than Options.DialTimeout and Options.HandshakeTimeout.
	FailFast bool
	// Shareable says that the request may share a connection with those of other clients, which
	// allows it to use HTTP/2 unless it has a Body.
	Shareable bool
	// Bulk says that the response may be large, and would delay others on a shared connection. The request
	// uses HTTP/2 only as a fallback.
	Bulk bool
	// MultiClient says that the connections serve several clients, who must not delay each other.
	MultiClient bool
	// Movable is [h2client.Request.Movable].
	Movable bool
	// Client names whom the response is for, so that each client gets a fair share of the HTTP/2 buffers.
	Client string
	// Write says that the request cannot be repeated.
	Write bool
	// Fresh asks for a new connection: after an IdleRace, for instance. If none can be made in time,
	// the request takes one on which the upstream has responded since the request began.
	Fresh bool
	// Close closes the connection after the response, and says so upstream.
	Close bool
	// Echo names a header with a unique value that the upstream sends back, such as Audit-Id. If the response
	// has another value, the request fails with ErrMismatched and the connection is closed. Nothing is
	// compared if Echo is empty, or for upgrades, which have a dedicated connection. A final response
	// without the header gets the value of its interim responses.
	Echo string
	// EchoChosen is true if the client chose the value, so that it may not be unique. The request then gets
	// no HTTP/1.1 connection that has carried it.
	EchoChosen bool
	// Interim, when set, gets each 1xx response (102, 103, …) except 100
	// and 101, before the final one and on the caller's goroutine.
	Interim func(code int, header http.Header)
}

// streams reports whether the body is left to a sender goroutine.
func (r *Request) streams() bool { return len(r.Payload) > inlineBody || r.hasReader() }

// hasReader reports whether the body has to be read from Body.
func (r *Request) hasReader() bool { return r.Payload == nil && r.Body != nil && r.ContentLength != 0 }

// appendTo appends the header block, and a small payload, in wire format.
func (r *Request) appendTo(b []byte, upgrade bool) ([]byte, error) {
	if !h1wire.IsToken(r.Method) {
		return nil, fmt.Errorf("invalid method %q", r.Method)
	}
	if !isTarget(r.Target) {
		return nil, fmt.Errorf("invalid request-target %q: it has to begin with / and cannot hold spaces or control characters", r.Target)
	}
	if r.Host == "" || !isVisible(r.Host) {
		return nil, fmt.Errorf("invalid Host %q", r.Host)
	}
	b = append(b, r.Method...)
	b = append(b, ' ')
	b = append(b, r.Target...)
	b = append(b, " HTTP/1.1\r\nHost: "...)
	b = append(b, r.Host...)
	b = append(b, "\r\n"...)
	for name, values := range r.Header {
		if isFraming(name, upgrade) {
			continue
		}
		if !h1wire.IsToken(name) {
			return nil, fmt.Errorf("invalid header name %q", name)
		}
		for _, v := range values {
			if !h1wire.IsFieldValue(v) {
				// The value may be a credential: it is not shown.
				return nil, fmt.Errorf("invalid value of header %s: it holds control characters", name)
			}
			b = append(b, name...)
			b = append(b, ": "...)
			b = append(b, v...)
			b = append(b, "\r\n"...)
		}
	}
	if r.Close && !upgrade {
		b = append(b, "Connection: close\r\n"...)
	}
	b, err := r.appendFraming(b)
	if err != nil {
		return nil, err
	}
	b = append(b, "\r\n"...)
	if len(r.Payload) <= inlineBody {
		b = append(b, r.Payload...)
	}
	return b, nil
}

// appendFraming appends the fields that say where the body ends.
func (r *Request) appendFraming(b []byte) ([]byte, error) {
	length := int64(len(r.Payload))
	if r.Payload == nil && r.Body != nil {
		length = r.ContentLength
	}
	switch {
	case length > 0, length == 0 && expectsBody(r.Method):
		b = append(b, "Content-Length: "...)
		b = strconv.AppendInt(b, length, 10)
		b = append(b, "\r\n"...)
	case length == -1:
		b = append(b, "Transfer-Encoding: chunked\r\n"...)
	case length < 0:
		return nil, errors.New("invalid ContentLength: below -1")
	}
	return b, nil
}

// expectsBody reports whether a request without a body needs Content-Length: 0, RFC 9110 §8.6.
func expectsBody(method string) bool {
	return method == http.MethodPost || method == http.MethodPut || method == http.MethodPatch
}

// isFraming reports whether this package writes the field itself.
func isFraming(name string, upgrade bool) bool {
	switch len(name) {
	case 4, 7, 10, 14, 16, 17: // the lengths of the names below
	default:
		return false
	}
	switch http.CanonicalHeaderKey(name) {
	case "Host", "Content-Length", "Transfer-Encoding", "Trailer":
		return true
	case "Connection", "Keep-Alive", "Proxy-Connection", "Upgrade":
		return !upgrade
	}
	return false
}

// isTarget reports whether s can stand in a request line: an origin-form
// target, or "*" for OPTIONS. Bytes above 0x7f pass, as the client sent them.
func isTarget(s string) bool {
	return s != "" && (s[0] == '/' || s == "*") && isVisible(s)
}

func isVisible(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' || s[i] == 0x7f {
			return false
		}
	}
	return true
}

// headerBuffers recycles the buffers in which header blocks are assembled.
var headerBuffers = sync.Pool{New: func() any { b := make([]byte, 0, 4<<10); return &b }}

func putHeadBuffer(b *[]byte) {
	if cap(*b) <= 64<<10 {
		headerBuffers.Put(b)
	}
}
