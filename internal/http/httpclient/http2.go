package httpclient

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
)

// maxHTTP2Tries is how often a request dials an HTTP/2 connection or is refused by one, before it is left to
// the pool. It ends the loop at a server that accepts connections and refuses every stream.
const maxHTTP2Tries = 8

// Watch sends the request of a watch or a followed log, a GET without a body. It waits for an HTTP/2
// connection unless the server declines that protocol. The response's body is then an [*h2client.Body].
func (t *Transport) Watch(ctx context.Context, r *Request) (*http.Response, error) {
	if !t.offersHTTP2() || r.Write { // only Do verifies the connection for a write
		return t.Do(ctx, r)
	}
	var echo interimEcho
	watch := r.forHTTP2(false)
	watch.Interim = func(code int, header http.Header) { echo.receive(t, r, code, header) }
	resp, err := t.http2.Do(ctx, watch)
	switch {
	case errors.Is(err, errNoHTTP2):
		return t.Do(ctx, r)
	case errors.Is(err, h2client.ErrRequest):
		return nil, &Error{Phase: PhaseRequest, Addr: t.o.Address, Err: err}
	case errors.Is(err, h2client.ErrRefused):
		return nil, &Error{Phase: PhaseWrite, Addr: t.o.Address, Err: err}
	case err != nil:
		return nil, err
	}
	echo.addTo(r, resp)
	if failed := t.checkEcho(r, resp); failed != nil {
		return nil, failed
	}
	return resp, nil
}

func (r *Request) forHTTP2(short bool) *h2client.Request {
	return &h2client.Request{
		Method: r.Method, Target: r.Target, Host: r.Host, Header: r.Header, Payload: r.Payload, Client: r.Client,
		HeaderTimeout: r.HeaderTimeout, Write: r.Write, Short: short, Movable: r.Movable,
	}
}

// sendHTTP2 sends a short request, and waits for the response's headers.
func (x *exchange) sendHTTP2(ctx context.Context, r *Request, c h2client.Conn) (*http.Response, *upgradedConn, *Error) {
	var err error
	if verify := x.t.o.VerifyWrite; r.Write && verify != nil {
		remote, opened := c.Peer()
		err = verify(ctx, remote, opened) // after a failure, reads and watches still need the connection
	}
	if err = ended(ctx, err); err != nil {
		return nil, nil, &Error{Phase: PhaseDial, Addr: x.t.o.Address, Err: err}
	}
	if !x.stage.CompareAndSwap(0, sent) {
		return nil, nil, &Error{Phase: PhaseWrite, Addr: x.t.o.Address, Err: ErrWithdrawn}
	}
	if x.stream, err = c.Send(ctx, r.forHTTP2(true)); err == nil {
		return x.awaitHTTP2(ctx, r)
	}
	if errors.Is(err, h2client.ErrRequest) { // such as "OPTIONS *", or headers above the server's limit
		x.http2Tries = maxHTTP2Tries
	}
	return nil, nil, x.refused()
}

// errResend says that the HTTP/2 connection has refused a request, which has to start over.
var errResend = &Error{Phase: PhaseWrite, Err: h2client.ErrRefused}

// refused marks the request as unsent, and returns errResend.
func (x *exchange) refused() *Error {
	x.stream = nil
	x.http2Tries++
	x.stage.And(^sent)
	return errResend
}

// awaitHTTP2 waits for the response's headers.
func (x *exchange) awaitHTTP2(ctx context.Context, r *Request) (*http.Response, *upgradedConn, *Error) {
	onInterim := func(code int, header http.Header) { x.interimEcho.receive(x.t, r, code, header) }
	resp, err := x.stream.Response(cmp.Or(x.headerWait, x.timeout(r)), onInterim)
	if err == nil {
		x.interimEcho.addTo(r, resp)
		if failed := x.t.checkEcho(r, resp); failed != nil {
			return nil, nil, failed
		}
		// An API server turns its "Connection: close" into GOAWAY. That may also be meant for another
		// response, so it is not attributed to one that could be a pod's.
		resp.Close = resp.StatusCode >= http.StatusBadRequest && !r.Bulk && x.stream.Conn().GotGoAway()
		return resp, nil, nil
	}
	late := errors.Is(err, os.ErrDeadlineExceeded)
	if late && x.headerWait > 0 && x.stream.Unbind() {
		return nil, nil, errLate
	}
	_ = x.stream.Close() // never fails
	switch {
	case errors.Is(err, h2client.ErrRefused):
		return nil, nil, x.refused()
	case errors.Is(err, h2client.ErrUnresponsive):
		err = errSilent
	case errors.Is(err, ErrConnHung):
		x.stream.Conn().Drain()
	case late:
		err = ended(ctx, ErrHeaderTimeout)
	}
	failed := &Error{Phase: PhaseHeader, Addr: x.t.o.Address, Reused: x.stream.Reused(), Written: 1, Err: err}
	if failed.IdleRace() {
		x.t.TrimIdle(0) // whatever has ended this connection has probably ended them too
	}
	return nil, nil, failed
}

// checkEcho applies [Transport.matchesRequest] to an HTTP/2 response. After a mismatch, it closes the body
// and drains the connection.
func (t *Transport) checkEcho(r *Request, resp *http.Response) *Error {
	stream, _ := resp.Body.(*h2client.Body)
	if ok, _ := t.matchesRequest(r, resp, stream.Conn().Echoes()); ok {
		return nil
	}
	stream.Conn().Drain()
	_ = stream.Close() // never fails
	return &Error{Phase: PhaseHeader, Addr: t.o.Address, Written: 1, Received: true, Err: ErrMismatched}
}
