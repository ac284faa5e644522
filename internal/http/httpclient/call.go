package httpclient

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Call is a request under way on a goroutine of its own. The caller has to take the
// result, and close the response's Body.
type Call struct {
	x       *exchange
	request Request // without Interim: the request's handler may have returned
	cancel  context.CancelCauseFunc
	untie   func() bool
	done    chan struct{}
	resp    *http.Response // valid when done is closed
	err     error          // likewise
}

// errLate says that a request has to go on in a [Call].
var errLate = &Error{Phase: PhaseHeader, Err: ErrHeaderTimeout}

var (
	callGuard       = guard.At("late answer")
	callCancelGuard = guard.At("cancellation of a late answer")
)

// DoWithin is [Transport.Do] for a request without a body that the caller may want to hedge. If the response
// headers take longer than wait (at most 1.5 times that), DoWithin returns the Call in which the request
// continues. The request's 1xx responses are not passed on from then on.
func (t *Transport) DoWithin(ctx context.Context, r *Request, wait time.Duration) (*http.Response, *Call, error) {
	if resp, late, err := t.doReusing(ctx, r, wait); !errors.Is(err, errLate) {
		return resp, late, err
	}
	// A new connection is made in the background, since dialing may exceed the wait too.
	call := t.Begin(ctx, r)
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-call.done:
		resp, err := call.Result()
		return resp, nil, err
	case <-timer.C:
		return nil, call, nil
	}
}

// DoUnlessSilent is [Transport.DoWithin] with a wait that applies only to reused
// connections, which may have died silently. A new connection has the usual header timeout.
func (t *Transport) DoUnlessSilent(ctx context.Context, r *Request, wait time.Duration) (*http.Response, *Call, error) {
	if resp, late, err := t.doReusing(ctx, r, wait); !errors.Is(err, errLate) {
		return resp, late, err
	}
	resp, err := t.Do(ctx, r)
	return resp, nil, err
}

// doReusing sends a request over an open connection. The error is errLate if there is none for it.
func (t *Transport) doReusing(ctx context.Context, r *Request, wait time.Duration) (*http.Response, *Call, error) {
	x := &exchange{t: t, headerWait: wait}
	resp, _, err := x.run(ctx, r)
	switch {
	case err == nil:
		return resp, nil, nil
	case err == errLate && x.started():
		return nil, t.call(ctx, x, r), nil
	}
	return nil, nil, err
}

// Begin sends a request without a body, and returns at once.
func (t *Transport) Begin(ctx context.Context, r *Request) *Call {
	return t.call(ctx, &exchange{t: t}, r)
}

// call continues an exchange in the background. The request may have been sent already.
func (t *Transport) call(ctx context.Context, x *exchange, r *Request) *Call {
	c := &Call{x: x, request: *r, done: make(chan struct{})}
	c.request.Interim = nil
	c.err = &Error{Phase: PhaseHeader, Addr: t.o.Address, Err: guard.ErrPanicked}
	own, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	c.cancel = cancel
	c.untie = guard.OnDoneWith(ctx, callCancelGuard, (*Call).end, c)
	callGuard.Go(func() { c.run(own) }, func() {
		if x.c != nil && errors.Is(c.err, guard.ErrPanicked) {
			t.discard(x.c, false)
		}
		if x.stream != nil && errors.Is(c.err, guard.ErrPanicked) {
			_ = x.stream.Close() // never fails
		}
		close(c.done)
	})
	return c
}

func (c *Call) end(ctx context.Context) { c.cancel(context.Cause(ctx)) }

func (c *Call) run(ctx context.Context) {
	var err *Error
	c.resp, _, err = c.x.run(ctx, &c.request)
	c.err = nil
	if err != nil {
		c.resp = nil
		c.err = err
	}
}

// started reports whether the request has been sent, and awaits its response.
func (x *exchange) started() bool { return x.c != nil || x.stream != nil }

// resume awaits the headers of a response that was late, until the header timeout.
func (x *exchange) resume(ctx context.Context, r *Request) (*http.Response, *upgradedConn, *Error) {
	x.headerWait = 0
	if x.stream != nil {
		x.stream.Bind(ctx)
		return x.awaitHTTP2(ctx, r)
	}
	timeout := x.timeout(r)
	x.c.rd.ClearError()
	x.c.arm(time.Now(), timeout-timeout/16, timeout)
	x.bind(ctx)
	return x.await(ctx, r)
}

// Done is closed when there is a result.
func (c *Call) Done() <-chan struct{} { return c.done }

// Ended reports whether there is a result.
func (c *Call) Ended() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// Reused reports whether the request has taken a connection that had served another one. A call
// may take its connection after it has begun.
func (c *Call) Reused() bool { return c.x.reused.Load() }

// Sent reports whether the request has got a connection, so that the upstream may have received it.
func (c *Call) Sent() bool { return c.x.stage.Load()&sent != 0 }

// Result waits for the response's headers, as [Transport.Do] does.
func (c *Call) Result() (*http.Response, error) {
	<-c.done
	return c.resp, c.err
}

// Cancel ends the call, also while the response's Body is read.
func (c *Call) Cancel(cause error) { c.cancel(cause) }

// Untie lets the call outlive the context with which it began. From then on, only
// Cancel ends the call. Untie returns false if the context has ended the call already.
func (c *Call) Untie() bool { return c.untie() }

// ErrWithdrawn is the result of a [Call.Withdraw].
var ErrWithdrawn = errors.New("the request was withdrawn before it was sent")

// Withdraw keeps the request from being sent, if the request still waits for a connection. The
// connection then goes to the pool, and the result is [ErrWithdrawn].
func (c *Call) Withdraw() { c.x.stage.Or(withdrawn) }
