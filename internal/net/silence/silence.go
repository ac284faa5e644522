// Package silence decides that a connection does not answer, and so how long kuberelay waits for
// an API server that sends nothing. Package health decides the same for a whole server.
//
// The rule: kuberelay gives up early only if it has something better to try, which is another
// server, or a new connection to a server that answers its probes. Otherwise it waits as long as
// kubectl proxy does, and no longer. A paused server and a vanished one look the same, so one
// [Limit] applies to both.
//
// A sign of life is any data on the connection, an answer to a probe or to another request, or a
// probe's TLS handshake.
//
// An HTTP/2 connection gets a ping after 5 s of silence. The answer may take 5 s if another server is
// READY, or if this one passes its probes (longer just after an outage). Otherwise it may take 40 s,
// and so it may for a write until the server is DOWN. A TCP acknowledgement may take the whole Limit.
//
// Upgraded connections have no limit, as in kubectl proxy. The kernel's applies to their
// acknowledgements, and it gives up an idle one after 150 s.
package silence

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// Limit is how long a server may show no sign of life. client-go sends a ping after 30 s
	// without a frame, and closes the connection 15 s later.
	//
	// Source: k8s.io/apimachinery, pkg/util/net/http.go.
	Limit = 45 * time.Second

	// PingAfter is how long an HTTP/2 connection may be quiet before it gets a ping, and the
	// least time that the server has to answer the ping.
	PingAfter = 5 * time.Second

	// RestingPingAfter replaces PingAfter for a connection without streams while the proxy rests.
	// It is client-go's time, which load balancers leave to a quiet connection.
	RestingPingAfter = 30 * time.Second

	// PingOverdue is how long a connection with pings may be quiet before new requests look for another.
	PingOverdue = PingAfter + time.Second
	// QuickDial is how long a TCP connection may take if there is something better to try. That
	// includes the lookup of the name, and the tunnel through an egress proxy.
	QuickDial = 2 * time.Second
	// SlowDial is how long it may take if there is not.
	//
	// Source: k8s.io/client-go, transport/cache.go.
	SlowDial = 30 * time.Second

	// QuickHandshake is how long a TLS handshake may take if there is something better to try.
	QuickHandshake = 3 * time.Second
	// slowHandshake is the least time for a handshake if there is not.
	//
	// Source: k8s.io/client-go, transport/cache.go.
	slowHandshake = 10 * time.Second

	// defaultPrompt is the default of [Evidence.Prompt].
	defaultPrompt = 500 * time.Millisecond

	// recheck is how often the evidence is read again during a wait.
	recheck = 500 * time.Millisecond
)

// Evidence is what the health checks know about a server.
type Evidence struct {
	// SilentSince is the server's last sign of life; zero unless its probes time out.
	SilentSince time.Time
	// AnsweringSince is since when the server has answered every probe promptly; zero if it did
	// not answer the latest one. LastProbe is when the latest finished probe began.
	AnsweringSince, LastProbe time.Time
	// Alternative says that another server of the cluster answers, and gets requests.
	Alternative bool
	// Down says that the server has failed several probes.
	Down bool
	// Direct says that the server is dialled as kubectl would dial it: by the name in the kubeconfig.
	Direct bool
	// Resting says that no client uses the cluster, and that timers should be rare. Woken says that
	// such a rest has just ended, so the only open connection is the one that was kept for this.
	Resting, Woken bool
	// Setup is how long a new connection to the server usually takes; zero if that is not known.
	Setup time.Duration
	// Prompt is the longest wait that is not worth avoiding. The default is 500 ms.
	Prompt time.Duration
}

// Allow returns a time limit for a wait that includes a new connection. That is the given limit,
// unless connections to this server are known to need longer.
func (e Evidence) Allow(limit time.Duration) time.Duration { return max(limit, 3*e.Setup) }

// Patience returns how long a request waits for a new connection while another one is open.
func (e Evidence) Patience() time.Duration { return cmp.Or(e.Prompt, defaultPrompt) }

// SlowToConnect reports whether a request should never wait for a new connection while another one
// is open.
func (e Evidence) SlowToConnect() bool { return e.Setup > e.Patience() }

// Source returns the current evidence about one server. It must not block.
type Source func() Evidence

// Impatient is the [Source] of a caller that has another server to try.
func Impatient() Evidence { return Evidence{Alternative: true} }

// connectionFailed reports whether a wait is the fault of its connection: the server has been
// answering on other connections for at least grace.
//
// After an outage, the server must also have been back for as long as the outage had lasted.
// TCP doubles the time between retransmissions, so a sound connection can take that long.
func (e Evidence) connectionFailed(began time.Time, grace time.Duration) bool {
	if e.AnsweringSince.IsZero() || !e.LastProbe.After(began) {
		return false
	}
	back := later(began, e.AnsweringSince)
	return time.Since(back) >= max(grace, back.Sub(began))
}

// PingWait returns how long an unanswered HTTP/2 ping may wait before the next call. If the
// result is not positive, the connection is lost.
func (e Evidence) PingWait(sent time.Time) time.Duration {
	if e.Alternative && time.Since(sent) >= PingAfter || e.connectionFailed(sent, PingAfter) {
		return 0
	}
	return min(recheck, time.Until(sent.Add(Limit-PingAfter)))
}

// ConnectionWait is PingWait for an HTTP/1.1 connection that last carried bytes at the given
// time. HTTP/1.1 has no pings, so the server's probes take their place.
func (e Evidence) ConnectionWait(active time.Time) time.Duration {
	if e.SilentSince.IsZero() {
		return max(PingAfter, time.Until(active.Add(Limit)))
	}
	return time.Until(later(active, e.SilentSince).Add(Limit))
}

var watching = guard.At("connection timeout")

// Dial opens a connection with dial. It fails with [context.DeadlineExceeded] after quick, unless
// the server is the kubeconfig's and there is nothing better to try. Then it waits as long as
// client-go does.
func (s Source) Dial(ctx context.Context, quick time.Duration, dial func(context.Context) (net.Conn, error)) (conn net.Conn, err error) {
	err = s.bounded(ctx, quick, func(e Evidence, began time.Time) time.Duration {
		if !e.Direct || e.Alternative {
			return 0
		}
		return time.Until(began.Add(SlowDial))
	}, func(ctx context.Context) error {
		// With a deadline, a net.Dialer moves on from an address of a name that does not answer.
		ctx, cancel := context.WithTimeout(ctx, SlowDial)
		defer cancel()
		conn, err = dial(ctx)
		return err
	})
	return conn, err
}

// Handshake runs a TLS handshake. It fails with [context.DeadlineExceeded] after quick if there
// is something better to try. Otherwise it lasts through a pause of the server, because kubectl
// proxy would send the request over the HTTP/2 connection that it already has.
func (s Source) Handshake(ctx context.Context, conn *tls.Conn, quick time.Duration) error {
	var deadline time.Time
	return s.bounded(ctx, quick, func(e Evidence, began time.Time) time.Duration {
		// If another server becomes READY later, the health checks move the request.
		if deadline.IsZero() && e.Alternative || !e.Direct && e.connectionFailed(began, quick) {
			return 0
		}
		deadline = later(deadline, began.Add(slowHandshake))
		if !e.SilentSince.IsZero() {
			deadline = later(deadline, earlier(began, e.SilentSince).Add(Limit))
		}
		return time.Until(deadline)
	}, conn.HandshakeContext)
}

// bounded runs a step for at least quick, and after that for as long as left returns a positive time.
func (s Source) bounded(ctx context.Context, quick time.Duration, left func(e Evidence, began time.Time) time.Duration, step func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	began := time.Now()
	watching.Go(func() {
		timer := time.NewTimer(s().Allow(quick))
		defer timer.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-timer.C:
			}
			wait := left(s(), began)
			if wait <= 0 {
				return
			}
			timer.Reset(min(recheck, wait))
		}
	}, func() { cancel(context.DeadlineExceeded) })
	err := step(ctx)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
