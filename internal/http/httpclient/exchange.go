package httpclient

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/batch"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// exchange is one request and its response on one connection. The response
// and its body are part of it, so that they are one allocation.
type exchange struct {
	t       *Transport
	c       *conn          // nil unless the request uses HTTP/1.1
	stream  *h2client.Body // nil unless it uses HTTP/2
	stop    func() bool    // undoes bind; nil: it is not bound
	send    *sender        // nil when the request went out with its header block
	upgrade bool
	single  bool // the connection serves no other request

	// headerWait is how long the caller's goroutine waits for the response headers, on an idle connection: see
	// DoWithin. 0: until the header timeout, on any connection.
	headerWait time.Duration

	waiter     waiter
	sentAt     time.Time // when the request got its connection
	http2Tries int       // see maxHTTP2Tries
	echoUsed   bool      // an idle connection has carried the request's Echo value, so the others may have too

	received    bool   // some byte of a response
	switched    []byte // the header block of a 101, as it came
	interimEcho interimEcho
	resp        http.Response
	body        body

	stage  atomic.Uint32 // the flags sent and withdrawn
	reused atomic.Bool   // c.reused, for the goroutine that waits for a Call

	mu        sync.Mutex // guards responded, and the read deadline while send runs
	responded bool
}

// The flags of exchange.stage. A request is sent only while it has neither.
const (
	sent uint32 = 1 << iota
	withdrawn
)

var requestCancelGuard = guard.At("request cancellation")

// run sends the request and reads the response headers.
func (x *exchange) run(ctx context.Context, r *Request) (*http.Response, *upgradedConn, *Error) {
	for {
		if resp, upgraded, err := x.try(ctx, r); err != errResend {
			return resp, upgraded, err
		}
	}
}

// try sends the request once, or continues to wait for a response that is late.
func (x *exchange) try(ctx context.Context, r *Request) (*http.Response, *upgradedConn, *Error) {
	if x.started() {
		return x.resume(ctx, r)
	}
	buf := headerBuffers.Get().(*[]byte)
	defer putHeadBuffer(buf)
	head, err := r.appendTo((*buf)[:0], x.upgrade)
	batch.Yield()
	if err == nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, nil, &Error{Phase: PhaseRequest, Addr: x.t.o.Address, Err: err}
	}
	*buf = head

	c, shared, failed := x.checkout(ctx, r)
	switch {
	case failed != nil:
		return nil, nil, failed
	case c == nil:
		return x.sendHTTP2(ctx, r, shared)
	}
	return x.sendHTTP1(ctx, r, c, head)
}

// timeout returns the request's header timeout, which is negative if there is none.
func (x *exchange) timeout(r *Request) time.Duration {
	return cmp.Or(r.HeaderTimeout, x.t.o.HeaderTimeout)
}

// sendHTTP1 sends a request whose headers are encoded in head, and waits for the response headers.
func (x *exchange) sendHTTP1(
	ctx context.Context, r *Request, c *conn, head []byte,
) (*http.Response, *upgradedConn, *Error) {
	timeout := x.timeout(r)
	if r.Write && x.t.o.VerifyWrite != nil {
		if err := x.verifyWrite(ctx, c, timeout); err != nil {
			x.t.discard(c, true)
			return nil, nil, &Error{Phase: PhaseDial, Addr: x.t.o.Address, Err: ended(ctx, err)}
		}
	}
	x.c = c
	c.long.Store(timeout < 0 || x.upgrade)
	x.reused.Store(c.reused)
	x.bind(ctx)
	if !x.stage.CompareAndSwap(0, sent) {
		x.finish(true)
		return nil, nil, &Error{Phase: PhaseWrite, Addr: x.t.o.Address, Err: ErrWithdrawn}
	}

	c.sock.written.Store(0)
	if _, err := c.nc.Write(head); err != nil {
		if x.headerWait > 0 && errors.Is(err, os.ErrDeadlineExceeded) && x.unbind() {
			x.t.discard(c, false) // half of the request is written: a Call sends it again, with more time
			x.c = nil
			x.stage.And(^sent)
			return nil, nil, errLate
		}
		return nil, nil, x.abort(PhaseWrite, err)
	}
	if r.streams() {
		if timeout < 0 {
			silence.AllowBackpressure(c.sock) // a pod may take its time to read an upload
		}
		c.disarm() // the sender sets the deadlines now
		x.send = startSender(x, r, timeout)
	} else {
		c.wait.Store(waiting)
	}
	return x.await(ctx, r)
}

var errClosedDuringCheck = DeclinedError{Err: errors.New("the connection was closed during the identity check")}

// verifyWrite waits until a write may use the connection, and then renews the deadline. A server closes a connection
// that stays unused for long. A write that was sent there would fail with an unknown outcome.
func (x *exchange) verifyWrite(ctx context.Context, c *conn, timeout time.Duration) error {
	if err := x.t.o.VerifyWrite(ctx, c.sock.RemoteAddr(), c.sock.opened); err != nil {
		return err
	}
	now := time.Now()
	c.arm(now, timeout-timeout/16, timeout)
	if hasWaited := now.Sub(x.sentAt) >= recheck; hasWaited && !c.stillIdle() {
		return errClosedDuringCheck
	}
	return nil
}

// bind has the end of ctx close the connection.
func (x *exchange) bind(ctx context.Context) {
	x.stop = guard.OnDoneWith(ctx, requestCancelGuard, (*conn).killWith, x.c)
}

// unbind undoes bind. It returns false if the context has ended.
func (x *exchange) unbind() bool {
	if x.stop != nil && !x.stop() {
		return false
	}
	x.stop = nil
	return true
}

// await waits for the response headers.
func (x *exchange) await(ctx context.Context, r *Request) (*http.Response, *upgradedConn, *Error) {
	how, err := x.readHeaders(r)
	if x.headerWait > 0 && errors.Is(err, os.ErrDeadlineExceeded) && x.unbind() {
		return nil, nil, errLate
	}
	x.c.sock.ignoreDeadline = x.headerWait > 0
	if err == nil && x.resp.StatusCode == http.StatusSwitchingProtocols && !x.upgrade {
		err = fmt.Errorf("%w: 101 to a request without an upgrade", h1wire.ErrMalformed)
	}
	if err == nil && r.Echo != "" && !x.upgrade {
		if x.interimEcho.addTo(r, &x.resp) && x.resp.StatusCode >= http.StatusBadRequest {
			x.single = true // the error may be a load balancer's own, which the upstream's response follows
		}
		ok, last := x.t.matchesRequest(r, &x.resp, &x.c.echoes)
		x.single = x.single || last
		if !ok {
			err = ErrMismatched
		}
	}
	if err != nil {
		return nil, nil, x.abort(PhaseHeader, err)
	}
	if x.resp.StatusCode == http.StatusSwitchingProtocols {
		return x.handOver(ctx)
	}
	if x.resp.StatusCode >= http.StatusInternalServerError && !x.single {
		x.single = x.t.replacements.Allow(x.sentAt) // any other failure closes the connection anyway
	}
	if how == noBody {
		x.resp.Body = http.NoBody
		x.finish(true)
	} else {
		x.body.x = x
		x.body.how = how
		x.body.left = x.resp.ContentLength
		x.resp.Body = &x.body
	}
	return &x.resp, nil, nil
}

// readHeaders reads header blocks until that of the final response, or of a 101.
func (x *exchange) readHeaders(r *Request) (framing, error) {
	limit := x.t.o.MaxHeaderBytes
	for {
		raw, err := x.c.rd.Headers("HTTP/1.", limit)
		if err != nil {
			return 0, err
		}
		limit -= len(raw)
		x.received = true
		how, err := parseResponse(&x.resp, raw, r.Method)
		if err != nil {
			return 0, err
		}
		code := x.resp.StatusCode
		if code == http.StatusSwitchingProtocols {
			x.switched = bytes.Clone(raw)
		}
		if code >= 200 || code == http.StatusSwitchingProtocols {
			x.setResponded()
			return how, nil
		}
		x.interimEcho.receive(x.t, r, code, x.resp.Header)
		x.resp = http.Response{}
	}
}

// setResponded ends the header timeout, and keeps the sender of the request body from starting it later.
func (x *exchange) setResponded() {
	if x.send != nil {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.responded = true
		_ = x.c.sock.SetReadDeadline(time.Time{})
	}
	x.single = x.c.wait.Swap(notWaiting) > waiting || x.single
}

// bodySent starts the header timeout, at the end of a streamed body.
func (x *exchange) bodySent(timeout time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.responded {
		return
	}
	x.c.wait.Store(waiting)
	if timeout > 0 {
		_ = x.c.sock.SetReadDeadline(time.Now().Add(timeout))
	}
}

// handOver ends the exchange, and gives the upgraded connection to the caller.
func (x *exchange) handOver(ctx context.Context) (*http.Response, *upgradedConn, *Error) {
	c := x.c
	if x.send != nil && !x.send.finish(true) {
		return nil, nil, x.abort(PhaseHeader, errors.New("101 before the request's body was sent"))
	}
	if x.stop != nil && !x.stop() {
		x.stop = nil
		return nil, nil, x.abort(PhaseHeader, context.Cause(ctx))
	}
	_ = c.sock.SetDeadline(time.Time{})
	x.resp.Body = http.NoBody
	return &x.resp, &upgradedConn{Conn: c.nc, c: c, head: x.switched}, nil
}

// finish returns the connection to the pool, or closes it. It is called once,
// at the end of the body or by abort.
func (x *exchange) finish(clean bool) {
	c := x.c
	if x.stop != nil && !x.stop() {
		clean = false // the context has ended, and c is being killed
	}
	if x.send != nil {
		clean = x.send.finish(clean) && clean
		_ = c.sock.SetDeadline(time.Time{})
	}
	if clean && !x.single && !x.resp.Close && c.rd.Buffered() == 0 {
		x.t.put(c, false)
		return
	}
	x.t.discard(c, clean)
}

// abort ends the exchange before there is a response to return.
func (x *exchange) abort(phase Phase, err error) *Error {
	e := x.fail(phase, err)
	x.c.kill(e.Err)
	x.finish(false)
	if e.IdleRace() || neterr.Of(e) == neterr.TimedOut {
		x.t.TrimIdle(0) // whatever has ended this connection has probably ended them too
	}
	return e
}

// fail makes err an *Error.
func (x *exchange) fail(phase Phase, err error) *Error {
	if e := (*Error)(nil); errors.As(err, &e) {
		return e
	}
	err = x.c.withKillCause(err)
	if phase == PhaseHeader && errors.Is(err, os.ErrDeadlineExceeded) {
		err = ErrHeaderTimeout
	}
	received := x.received
	if !received && phase < PhaseBody {
		received = x.c.rd.Buffered() > 0
	}
	return &Error{
		Phase:    phase,
		Addr:     x.t.o.Address,
		Reused:   x.c.reused,
		Written:  x.c.sock.written.Load(),
		Received: received,
		Err:      err,
	}
}
