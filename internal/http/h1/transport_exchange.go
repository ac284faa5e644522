package h1

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/batch"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// exchange is one request and its response on one connection. The response
// and its body are part of it, so that they are one allocation.
type exchange struct {
	t       *Transport
	c       *conn
	stop    func() bool // undoes bind; nil: it is not bound
	send    *sender     // nil when the request went out with its head
	upgrade bool
	single  bool // the connection serves no other request

	// headWait is how long the caller's goroutine waits for the head, on an idle
	// connection: see DoWithin. 0: until the header timeout, on any connection.
	headWait time.Duration

	received bool   // some byte of a response
	switched []byte // the head of a 101, as it came
	resp     http.Response
	body     body

	stage  atomic.Uint32 // one of the stages
	reused atomic.Bool   // c.reused, for the goroutine that waits for a Call

	mu       sync.Mutex // guards answered, and the read deadline while send runs
	answered bool
}

// The stages of a request: it is unsent until it has a connection, or is withdrawn.
const (
	unsent = iota
	sent
	withdrawn
)

var canceling = guard.At("request cancellation")

// run does everything up to the response's head.
func (x *exchange) run(ctx context.Context, r *Request) (*http.Response, *upgradedConn, *Error) {
	buf := headBuffers.Get().(*[]byte)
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

	timeout := r.HeaderTimeout
	if timeout == 0 {
		timeout = x.t.o.HeaderTimeout
	}
	c, cerr := x.connection(ctx, r, timeout)
	if cerr == errSpare {
		resp, err := x.sendOverSpare(ctx, *r, timeout)
		return resp, nil, err
	}
	if cerr != nil {
		return nil, nil, cerr
	}
	x.c = c
	c.long.Store(timeout < 0 || x.upgrade)
	x.reused.Store(c.reused)
	x.bind(ctx)
	if !x.stage.CompareAndSwap(unsent, sent) {
		x.finish(true)
		return nil, nil, &Error{Phase: PhaseWrite, Addr: x.t.o.Address, Err: ErrWithdrawn}
	}

	c.sock.written.Store(0)
	if _, err := c.nc.Write(head); err != nil {
		if x.headWait > 0 && errors.Is(err, os.ErrDeadlineExceeded) && x.unbind() {
			x.t.discard(c, false) // half of the request is written: a Call sends it again, with more time
			x.c = nil
			x.stage.Store(unsent)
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

// connection returns a connection whose deadline is set for the response's head.
func (x *exchange) connection(ctx context.Context, r *Request, timeout time.Duration) (*conn, *Error) {
	spare := x.mayUseSpare(r) && x.t.o.Spare.Preferred(len(r.Payload)) && !r.Write && !r.Fresh
	switch {
	case x.headWait == 0 && spare:
		return nil, errSpare
	case x.headWait == 0:
		return x.t.checkout(ctx, x, r, timeout)
	case !r.Fresh && !spare:
		if c := x.t.reuse(r.chosen(), time.Time{}, x.headWait, x.headWait+x.headWait/2); c != nil {
			return c, nil
		}
	}
	return nil, errLate
}

// bind has the end of ctx close the connection.
func (x *exchange) bind(ctx context.Context) {
	x.stop = guard.OnDoneWith(ctx, canceling, (*conn).killWith, x.c)
}

// unbind undoes bind. It returns false if the context has ended.
func (x *exchange) unbind() bool {
	if x.stop != nil && !x.stop() {
		return false
	}
	x.stop = nil
	return true
}

// await returns the response when its head is there.
func (x *exchange) await(ctx context.Context, r *Request) (*http.Response, *upgradedConn, *Error) {
	how, err := x.readHead(r)
	if x.headWait > 0 && errors.Is(err, os.ErrDeadlineExceeded) && x.unbind() {
		return nil, nil, errLate
	}
	x.c.sock.ignoreDeadline = x.headWait > 0
	if err == nil && x.resp.StatusCode == http.StatusSwitchingProtocols && !x.upgrade {
		err = fmt.Errorf("%w: 101 to a request without an upgrade", ErrMalformed)
	}
	if err == nil && r.Echo != "" && !x.upgrade {
		ok, last := x.c.matchesRequest(r, &x.resp)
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
	if how == noBody {
		x.resp.Body = http.NoBody
		x.finish(true)
	} else {
		x.body.x, x.body.how, x.body.left = x, how, x.resp.ContentLength
		x.resp.Body = &x.body
	}
	return &x.resp, nil, nil
}

// readHead reads heads until that of the final response, or of a 101.
func (x *exchange) readHead(r *Request) (framing, error) {
	limit := x.t.o.MaxHeaderBytes
	for {
		raw, err := x.c.rd.head("HTTP/1.", limit)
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
			x.setAnswered()
			return how, nil
		}
		if r.Interim != nil && code != http.StatusContinue {
			r.Interim(code, x.resp.Header)
		}
		x.resp = http.Response{}
	}
}

// setAnswered ends the wait for the response's head, which a sender might otherwise still begin.
func (x *exchange) setAnswered() {
	if x.send != nil {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.answered = true
		_ = x.c.sock.SetReadDeadline(time.Time{})
	}
	x.single = x.c.wait.Swap(notWaiting) > waiting || x.single
}

// bodySent starts the header timeout, at the end of a streamed body.
func (x *exchange) bodySent(timeout time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.answered {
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
	if clean && !x.single && !x.resp.Close && c.rd.buffered() == 0 {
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
		x.t.CloseIdle() // whatever has ended this connection has probably ended them too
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
	return &Error{
		Phase:    phase,
		Addr:     x.t.o.Address,
		Reused:   x.c.reused,
		Written:  x.c.sock.written.Load(),
		Received: x.received || phase < PhaseBody && x.c.rd.buffered() > 0,
		Err:      err,
	}
}
