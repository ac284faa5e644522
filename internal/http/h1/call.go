package h1

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Call is a request under way on a goroutine of its own. Someone has to take its
// result, and close the response's Body.
type Call struct {
	x       *exchange
	request Request // without Interim: its caller may no longer be there
	cancel  context.CancelCauseFunc
	untie   func() bool
	reused  bool
	done    chan struct{}
	resp    *http.Response // valid when done is closed
	err     error          // likewise
}

// errLate says that a request has to go on in a [Call].
var errLate = &Error{Phase: PhaseHeader, Err: ErrHeaderTimeout}

var (
	calling = guard.At("late answer")
	tying   = guard.At("cancellation of a late answer")
)

// DoWithin is [Transport.Do] for a request without a body whose caller has other plans
// if the response's head takes longer than patience, or half as much again. It then
// returns the Call with which the request goes on. The request's 1xx responses are not
// passed on from then on.
func (t *Transport) DoWithin(ctx context.Context, r *Request, patience time.Duration) (*http.Response, *Call, error) {
	if resp, late, err := t.doReusing(ctx, r, patience); !errors.Is(err, errLate) {
		return resp, late, err
	}
	// A new connection is made in the background: that may take as long.
	call := t.Begin(ctx, r)
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-call.done:
		resp, err := call.Result()
		return resp, nil, err
	case <-timer.C:
		return nil, call, nil
	}
}

// DoUnlessSilent is [Transport.DoWithin] for a caller who only doubts connections that were
// used before: on a new one, the response may take its time.
func (t *Transport) DoUnlessSilent(ctx context.Context, r *Request, patience time.Duration) (*http.Response, *Call, error) {
	if resp, late, err := t.doReusing(ctx, r, patience); !errors.Is(err, errLate) {
		return resp, late, err
	}
	resp, err := t.Do(ctx, r)
	return resp, nil, err
}

// doReusing sends a request over an idle connection. Its error is errLate if there is none.
func (t *Transport) doReusing(ctx context.Context, r *Request, patience time.Duration) (*http.Response, *Call, error) {
	x := &exchange{t: t, patience: patience}
	resp, _, err := x.run(ctx, r)
	switch {
	case err == nil:
		return resp, nil, nil
	case err == errLate && x.c != nil:
		return nil, t.call(ctx, x, r), nil
	}
	return nil, nil, err
}

// Begin sends a request without a body, and returns at once.
func (t *Transport) Begin(ctx context.Context, r *Request) *Call {
	return t.call(ctx, &exchange{t: t}, r)
}

// call goes on with an exchange, which may have sent its request.
func (t *Transport) call(ctx context.Context, x *exchange, r *Request) *Call {
	c := &Call{x: x, request: *r, reused: x.c != nil, done: make(chan struct{})}
	c.request.Interim = nil
	c.err = &Error{Phase: PhaseHeader, Addr: t.o.Address, Err: guard.ErrPanicked}
	own, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	c.cancel = cancel
	c.untie = guard.OnDoneWith(ctx, tying, (*Call).end, c)
	calling.Go(func() { c.run(own) }, func() {
		if x.c != nil && errors.Is(c.err, guard.ErrPanicked) {
			t.discard(x.c, false)
		}
		close(c.done)
	})
	return c
}

func (c *Call) end(ctx context.Context) { c.cancel(context.Cause(ctx)) }

func (c *Call) run(ctx context.Context) {
	var err *Error
	if c.x.c == nil {
		c.resp, _, err = c.x.run(ctx, &c.request)
	} else {
		c.resp, err = c.x.goOn(ctx, &c.request)
	}
	c.err = nil
	if err != nil {
		c.resp, c.err = nil, err
	}
}

// goOn awaits the head of a response that was late. The header timeout begins again.
func (x *exchange) goOn(ctx context.Context, r *Request) (*http.Response, *Error) {
	timeout := r.HeaderTimeout
	if timeout == 0 {
		timeout = x.t.o.HeaderTimeout
	}
	x.patience = 0
	x.c.rd.err = nil // the deadline's
	x.c.arm(time.Now(), timeout-timeout/16, timeout)
	x.bind(ctx)
	resp, _, err := x.await(ctx, r)
	return resp, err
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

// Reused reports whether the request went over a connection that had served another one.
func (c *Call) Reused() bool { return c.reused }

// Result waits for the response's head, as [Transport.Do] does.
func (c *Call) Result() (*http.Response, error) {
	<-c.done
	return c.resp, c.err
}

// Cancel ends the call, also while the response's Body is read.
func (c *Call) Cancel(cause error) { c.cancel(cause) }

// Untie lets the call outlive the context with which it began. From then on, only
// Cancel ends it. It returns false if that context has ended, and with it the call.
func (c *Call) Untie() bool { return c.untie() }

// ErrWithdrawn is the result of a [Call.Withdraw].
var ErrWithdrawn = errors.New("the request was withdrawn before it was sent")

// Withdraw keeps the request from being sent, if it still waits for a connection: that is
// then kept for others, and the result is [ErrWithdrawn].
func (c *Call) Withdraw() { c.x.stage.CompareAndSwap(unsent, withdrawn) }
