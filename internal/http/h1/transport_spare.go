package h1

import (
	"context"
	"errors"
	"net/http"
	"os"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// Spare is an open connection to the same upstream that can carry many requests at a time, such as
// one of HTTP/2. It keeps a request from waiting long for a connection of its own.
type Spare interface {
	// Preferred is called for each request that may use the spare, with the size of its body. It
	// reports whether the request should do so even if the pool has a connection.
	Preferred(body int) bool
	// Ready reports whether the spare can take such a request now.
	Ready(body int) bool
	// Heard reports whether the upstream has sent anything after a time. If not, it is asked to.
	Heard(since time.Time) bool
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

// prefersSpare reports whether a request takes the spare although the pool has a connection. A write
// does if that connection has been quiet for as long as the time between the spare's pings: a load
// balancer may be about to close it, and the write could not be repeated. If the spare is not ready
// and the upstream is silent, prefersSpare closes the quiet connections, so that the write dials anew.
func (t *Transport) prefersSpare(r *Request) bool {
	if preferred := t.o.Spare.Preferred(len(r.Payload)); preferred || r.Method == http.MethodGet || r.Method == http.MethodHead {
		return preferred
	}
	t.mu.Lock()
	quiet := len(t.idle) > 0 && time.Since(t.idle[len(t.idle)-1].idleAt) >= silence.PingAfter
	t.mu.Unlock()
	if !quiet {
		return false
	}
	ready := t.o.Spare.Ready(len(r.Payload))
	if !ready && !t.o.Evidence().SilentSince.IsZero() {
		t.CloseIdle()
	}
	return ready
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
