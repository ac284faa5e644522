package h1

import (
	"context"
	"errors"
	"net/http"
	"os"
	"time"
)

// Spare is an open connection to the same upstream that can carry many requests at a time, such as
// one of HTTP/2. It keeps a request from waiting long for a connection of its own.
type Spare interface {
	// Preferred is called for each request that may use the spare, with the size of its body. It
	// reports whether the request should do so even if the pool has a connection.
	Preferred(body int) bool
	// Answers reports whether the spare can take such a request now, and has received anything after
	// a time. If it has not, it sends a ping, and waits for the answer for up to the given time.
	Answers(ctx context.Context, body int, since time.Time, wait time.Duration) bool
	// HealthySince returns when the spare was dialled, if its pings are current and this machine still
	// has the same source address for the upstream. It does not wait.
	HealthySince() (dialed time.Time, ok bool)
	// Keep opens the connection in the background, unless it is open.
	Keep()
	// Do sends a request. An error that is not an [*Error] means that the upstream may have
	// received the request.
	Do(ctx context.Context, r *Request) (*http.Response, error)
}

// errSpare says that a request has to use the spare connection.
var errSpare = &Error{Phase: PhaseDial, Err: errors.New("the spare connection is used")}

func (x *exchange) mayUseSpare(r *Request) bool {
	return r.Shareable && x.t.o.Spare != nil && !x.single && !r.Close && !r.streams()
}

func (x *exchange) sendOverSpare(ctx context.Context, r Request, timeout time.Duration) (*http.Response, *Error) {
	if !x.stage.CompareAndSwap(unsent, sent) {
		return nil, &Error{Phase: PhaseWrite, Addr: x.t.o.Address, Err: ErrWithdrawn}
	}
	r.HeaderTimeout = timeout
	resp, err := x.t.o.Spare.Do(ctx, &r)
	if err == nil {
		return resp, nil
	}
	if failed, ok := errors.AsType[*Error](err); ok {
		return nil, failed
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = ErrHeaderTimeout
	}
	return nil, &Error{Phase: PhaseHeader, Addr: x.t.o.Address, Written: 1, Err: err}
}
