package forward

import (
	"context"
	"io"
	"maps"
	"net/http"
	"sync"

	"golang.org/x/net/http/httpguts"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
)

// Bodies pass through buffers of three sizes. A long response is passed on in few large writes.
const (
	smallCopy  = 8 << 10
	tunnelCopy = 32 << 10
	largeCopy  = 128 << 10
)

var (
	smallBuffers  = sync.Pool{New: func() any { return newBuffer(smallCopy) }}
	tunnelBuffers = sync.Pool{New: func() any { return newBuffer(tunnelCopy) }}
	largeBuffers  = sync.Pool{New: func() any { return newBuffer(largeCopy) }}
)

func newBuffer(size int) *[]byte {
	b := make([]byte, size)
	return &b
}

// directWrite is the size from which the HTTP server passes a write directly to the connection. A
// flush after such a write would only send the end of the chunk, in a packet of its own.
const directWrite = 16 << 10

// answer passes the upstream's response on, and reports the outcome to the circuit breaker. The
// outcome of a long-running request is reported at its headers, and that of a short request when
// its body is complete.
func (x *exchange) answer() {
	if x.LongRunning {
		x.at.Report(x.outcome())
	}
	if x.Protocol != "" && x.answerUpgrade() {
		return
	}
	lost := x.respond()
	if lost != nil {
		x.trace(verdictLost, nil)
	}
	switch {
	case x.LongRunning: // already reported; the API server is often not the cause of its end
	case lost == nil:
		x.at.Report(x.outcome())
	case x.MayBeAggregated(): // the API server breaks off when the aggregated API server does
		x.at.Report(balancer.Neutral)
	default:
		u, v := x.at.Value(), x.deadlineOf(x.at.sent).ignoreClientTimeout(verdictLost)
		x.Cluster.observe(u, x.Account.deferToProbe(u, v), lost)
		x.at.Report(x.Account.outcome(u, v))
	}
}

// respond passes the response on. It returns an error if the upstream broke off the body, in which
// case the client's connection was closed too.
func (x *exchange) respond() (lost error) {
	resp := x.at.resp
	defer resp.Body.Close()
	if !x.writeHeader(false) {
		return nil
	}
	x.Flight.Streaming(false, nil) // a drain lets a short response finish
	err := x.copyBody()
	if err == nil {
		x.WriteTrailers(resp.Trailer)
	} else if x.BreakOff(err, context.Cause(x.at.ctx)) {
		return err
	}
	return nil
}

// writeHeader passes the response's header on, and reports whether a body follows. continued is
// true if other API servers may add to the body.
func (x *exchange) writeHeader(continued bool) bool {
	resp, h := x.at.resp, x.Writer.Header()
	copyHeader(h, resp.Header)
	if !x.Rules.Redirect(h, Origin{x.out.scheme, x.out.request.Host, x.out.base}) {
		dropHeader(h)
		x.Fail(Failure{Answer: answer.Redirect()})
		return false
	}
	if _, typed := resp.Header["Content-Type"]; !typed {
		h["Content-Type"] = nil // otherwise net/http guesses a type
	}
	for name := range resp.Trailer {
		h.Add("Trailer", name)
	}
	if continued {
		delete(h, "Content-Length")
	}
	x.Result.Code = resp.StatusCode
	x.Writer.WriteHeader(resp.StatusCode)
	x.Observer.Answered()
	if resp.ContentLength == 0 || x.HTTP.Method == http.MethodHead {
		x.Flight.Streaming(false, nil)
		return false
	}
	x.Result.streamed = true
	return true
}

// copyBody passes the body on. Everything that can be read without blocking is sent before the next
// blocking read.
func (x *exchange) copyBody() error {
	body, length := x.at.resp.Body, x.at.resp.ContentLength
	buffers := &largeBuffers
	if length >= 0 && length <= smallCopy {
		buffers = &smallBuffers
	}
	buf, _ := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	if length < 0 && !Ready(body) { // send the header now, without waiting for the body
		if err := x.Flush(); err != nil {
			return err
		}
	}
	for {
		n, err := ReadAvailable(body, *buf)
		if n > 0 {
			if err := x.Write((*buf)[:n]); err != nil {
				return err
			}
			if err == nil && length != x.Result.Bytes && n < directWrite {
				if err := x.Flush(); err != nil {
					return err
				}
			}
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// ready is a body that knows whether more of it can be read without blocking.
type ready interface{ Ready() bool }

// Ready reports whether more of a response's body is known to be readable without blocking.
func Ready(body io.Reader) bool {
	more, ok := body.(ready)
	return ok && more.Ready()
}

// ReadAvailable reads at least once, and keeps reading while more data is available without
// blocking.
func ReadAvailable(body io.Reader, buf []byte) (n int, err error) {
	for {
		var m int
		m, err = body.Read(buf[n:])
		n += m
		if err != nil || n == len(buf) || !Ready(body) {
			return n, err
		}
	}
}

// interim passes a 1xx response on, if the client understands such responses and has not received a
// final one yet.
func (x *exchange) interim(code int, header http.Header) {
	if !x.HTTP.ProtoAtLeast(1, 1) || x.Result.Code != 0 {
		return
	}
	h := x.Writer.Header()
	copyHeader(h, header)
	x.Writer.WriteHeader(code)
	dropHeader(h)
}

// hopByHop reports whether a header field applies to one connection only.
//
// Source: RFC 9110, section 7.6.1.
func hopByHop(name string) bool {
	switch name {
	case "Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade",
		hosts.OwnAnswerHeader:
		return true
	}
	return false
}

// copyHeader copies a response's end-to-end fields.
func copyHeader(dst, src http.Header) {
	connection := src["Connection"]
	for name, values := range src {
		if hopByHop(name) {
			continue
		}
		if len(connection) > 0 && httpguts.HeaderValuesContainsToken(connection, name) {
			continue
		}
		dst[name] = values
	}
}

// dropHeader undoes [copyHeader]. It keeps the Connection field, so a connection that was to be
// closed after the response is still closed.
func dropHeader(h http.Header) {
	maps.DeleteFunc(h, func(name string, _ []string) bool { return name != "Connection" })
}
