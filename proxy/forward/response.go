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
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// Bodies pass through buffers of three sizes. A long response is passed on in few large writes.
const (
	smallCopy  = 8 << 10
	tunnelCopy = 32 << 10
	largeCopy  = 128 << 10
)

var (
	smallBuffers  = sync.Pool{New: func() any { return new(make([]byte, smallCopy)) }}
	tunnelBuffers = sync.Pool{New: func() any { return new(make([]byte, tunnelCopy)) }}
	largeBuffers  = sync.Pool{New: func() any { return new(make([]byte, largeCopy)) }}
)

// directWrite is the size from which the HTTP server passes a write directly to the connection. A
// flush after such a write would only send the end of the chunk, in a packet of its own. Only
// streams need that: see [Request.mayStream].
const directWrite = 16 << 10

// reply passes the response of a request's final attempt on to the client.
type reply struct {
	*Request
	attempt *attempt
	from    Origin
}

func (x *exchange) reply() reply {
	return reply{x.Request, &x.attempt, Origin{x.out.scheme, x.out.request.Host, x.out.base}}
}

// serve passes the upstream's response on, and reports the outcome to the circuit breaker. The
// outcome of a long-running request is reported at its headers, and that of a short request when
// its body is complete.
func (r reply) serve() {
	if r.LongRunning {
		r.attempt.Report(r.attempt.breakerOutcome(r.Account))
	}
	if r.Protocol != "" && r.serveUpgrade() {
		return
	}
	lost := r.respond()
	if lost != nil {
		r.trace(r.attempt, outcomeReset, nil)
		r.Cluster.Health.Failed(r.attempt.ID())
	}
	if r.LongRunning { // already reported; the API server is often not the cause of its end
		return
	}
	switch {
	case lost == nil:
		r.attempt.Report(r.attempt.breakerOutcome(r.Account))
	case r.MayBeAggregated(): // the API server aborts when the aggregated API server does
		r.attempt.Report(balancer.Neutral)
	default:
		u := r.attempt.Value()
		o := r.deadlineOf(r.attempt.sent).ignoreClientTimeout(outcomeReset)
		r.Cluster.observe(u, r.Account.deferToProbe(u, o), lost)
		r.attempt.Report(r.Account.breakerOutcome(u, o))
	}
}

// respond passes the response on. It returns an error if the upstream aborted the body, in which
// case the client's connection was closed too.
func (r reply) respond() (lost error) {
	resp := r.attempt.resp
	defer resp.Body.Close()
	if !r.writeHeader(false) {
		return nil
	}
	r.Flight.Streaming(false, nil) // a drain lets a short response finish
	err := r.copyBody()
	if err == nil {
		r.WriteTrailers(resp.Trailer)
	} else if r.BreakOff(err, context.Cause(r.attempt.ctx)) {
		return err
	}
	return nil
}

// writeHeader passes the response's header on, and reports whether a body follows. continued is
// true if other API servers may add to the body.
func (r reply) writeHeader(continued bool) bool {
	resp := r.attempt.resp
	h := r.Writer.Header()
	copyHeader(h, resp.Header)
	if !r.Rules.Redirect(h, r.from) {
		dropHeader(h)
		r.Fail(Failure{Answer: localreply.Redirect()})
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
	r.beginResponse(resp.StatusCode)
	r.Writer.WriteHeader(resp.StatusCode)
	r.Observer.Answered()
	if resp.ContentLength == 0 || r.HTTP.Method == http.MethodHead {
		r.Flight.Streaming(false, nil)
		return false
	}
	r.Result.streamed = true
	return true
}

// copyBody passes the body on. Everything that can be read without blocking is sent before the next
// blocking read.
func (r reply) copyBody() error {
	body := r.attempt.resp.Body
	length := r.attempt.resp.ContentLength
	buffers := &largeBuffers
	if length >= 0 && length <= smallCopy {
		buffers = &smallBuffers
	}
	buf, _ := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	if length < 0 && !Ready(body) { // send the header now, without waiting for the body
		if err := r.Flush(); err != nil {
			return err
		}
	}
	for {
		n, err := ReadAvailable(body, *buf)
		if n > 0 {
			if err := r.Write((*buf)[:n]); err != nil {
				return err
			}
			more := err == nil && length != r.Result.Bytes
			if more && (n < directWrite || r.mayStream()) {
				if err := r.Flush(); err != nil {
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

// mayStream reports whether the response may be a series of messages with pauses between them. Some clients, such as
// Python's urllib3, return a message only once its chunk has ended.
func (r *Request) mayStream() bool {
	if r.LongRunning || !r.Target.IsResource {
		return true
	}
	return r.Target.Verb != "list" && r.MayBeAggregated()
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
func (r *Request) interim(code int, header http.Header) {
	if !r.HTTP.ProtoAtLeast(1, 1) || r.responseBegun {
		return
	}
	h := r.Writer.Header()
	copyHeader(h, header)
	r.unblocker.beginWrite()
	defer r.unblocker.endWrite()
	r.Writer.WriteHeader(code)
	dropHeader(h)
}

// hopByHop reports whether a header field applies to one connection only.
//
// Source: RFC 9110, section 7.6.1.
func hopByHop(name string) bool {
	switch name {
	case "Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Connection", "Te", "Trailer",
		"Transfer-Encoding", "Upgrade", hosts.OwnAnswerHeader:
		return true
	}
	return false
}

// copyHeader copies a response's end-to-end fields.
func copyHeader(dst, src http.Header) {
	connection := src["Connection"]
	for name, values := range src {
		if !hopByHop(name) && !httpguts.HeaderValuesContainsToken(connection, name) {
			dst[name] = values
		}
	}
}

// dropHeader undoes [copyHeader]. It keeps the Connection field, so a connection that was to be
// closed after the response is still closed.
func dropHeader(h http.Header) {
	maps.DeleteFunc(h, func(name string, _ []string) bool { return name != "Connection" })
}
