package httpclient

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// conn is one connection. It has one owner at a time: the pool, or the
// exchange that uses it. Only kill may be called by others.
type conn struct {
	t       *Transport
	sock    *socket
	nc      net.Conn // sock, or TLS over it
	rd      h1wire.Reader
	reused  bool
	counted bool        // in Transport.reads; guarded by Transport.mu
	long    atomic.Bool // its request has no time limit, so nobody should wait for the connection
	armed   time.Time   // the deadline that is set on sock; zero: none
	idleAt  time.Time
	one     [1]byte
	echoes  atomic.Bool         // the upstream has sent back the field Request.Echo
	chosen  map[uint64]struct{} // see recordEcho
	cause   atomic.Pointer[error]

	wait         atomic.Int32               // see keepOpen
	silenceTimer atomic.Pointer[time.Timer] // calls checkSilence; nil: the connection has no limit
}

// kill closes the connection at once, from any goroutine. Failed reads and writes
// then report the first cause.
func (c *conn) kill(cause error) {
	c.cause.CompareAndSwap(nil, &cause)
	c.stopSilenceTimer()
	_ = c.sock.Close()
}

// killWith is kill with the cause of a context that has ended.
func (c *conn) killWith(ctx context.Context) { c.kill(context.Cause(ctx)) }

// withKillCause replaces the error of a read or write on a killed connection by the
// cause that was given to kill.
func (c *conn) withKillCause(err error) error {
	if cause := c.cause.Load(); cause != nil {
		return *cause
	}
	return err
}

// arm ensures that a deadline is set between soonest and latest from now; if latest is
// negative, there is none. Setting a deadline costs a timer operation in the runtime's
// poller, so a deadline within these limits stays.
func (c *conn) arm(now time.Time, soonest, latest time.Duration) {
	if latest < 0 {
		c.disarm()
		return
	}
	if left := c.armed.Sub(now); left <= latest && left >= soonest {
		return
	}
	c.armed = now.Add(latest)
	_ = c.sock.SetDeadline(c.armed) // fails only on a closed connection, on which the next use fails as well
}

func (c *conn) disarm() {
	if !c.armed.IsZero() {
		c.armed = time.Time{}
		_ = c.sock.SetDeadline(c.armed)
	}
}

// startProbe makes reads return errWouldBlock instead of waiting.
func (c *conn) startProbe() {
	c.disarm() // a deadline that has passed would make the read fail
	c.sock.probing = true
}

func (c *conn) endProbe() { c.sock.probing = false }

// stillIdle reports that the peer has neither closed the connection nor sent anything since the last
// response. Unsolicited bytes could be taken for the response to the next request, which may be another
// client's.
func (c *conn) stillIdle() bool {
	c.sock.probing = true
	n, err := c.nc.Read(c.one[:])
	c.sock.probing = false
	return n == 0 && err == h1wire.ErrWouldBlock
}

// dial makes a connection, TLS included. See [Request.FailFast].
func (t *Transport) dial(ctx context.Context, failFast bool) (*conn, *Error) {
	generation := t.currentGeneration()
	t.dials.Add(1)
	healthData := t.o.HealthData
	if failFast {
		healthData = func() silence.HealthData { return silence.HealthData{Alternative: true, Setup: t.o.HealthData().Setup} }
	}
	nc, err := healthData.Dial(ctx, t.o.DialTimeout, func(ctx context.Context) (net.Conn, error) { return t.o.Dial(ctx, "tcp", t.o.Address) })
	if err != nil {
		return nil, &Error{Phase: PhaseDial, Addr: t.o.Address, Err: ended(ctx, err)}
	}
	c := &conn{t: t, sock: newSocket(nc)}
	c.nc = c.sock
	if !t.track(c, generation) {
		_ = nc.Close()
		return nil, &Error{Phase: PhaseDial, Addr: t.o.Address, Err: ErrClosed}
	}
	if t.o.TLS != nil {
		tc := tls.Client(c.sock, t.o.TLS)
		if err := healthData.Handshake(ctx, tc, t.o.HandshakeTimeout); err != nil {
			err = ended(ctx, c.withKillCause(err))
			t.discard(c, false)
			return nil, &Error{Phase: PhaseHandshake, Addr: t.o.Address, Err: err}
		}
		c.nc = tc
	}
	c.rd.Source = c.nc
	return c, nil
}

// ended returns the reason why the request's context has ended, if it has,
// and else err.
func ended(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
