// Package silence computes the timeouts for unresponsive connections to an API server: for dials, TLS
// handshakes, HTTP/2 pings and TCP. Package health detects unresponsive servers, and supplies the
// input as [HealthData].
//
// Timeouts are short only if there is an alternative: another server, or a new connection to a server
// that passes its probes. Otherwise they match those of kubectl proxy. A paused server is
// indistinguishable from an unreachable one, so the same [Limit] applies to both.
//
// A server counts as active when it sends any data on the connection, responds to a probe or another
// request, or completes a probe's TLS handshake.
//
// An HTTP/2 connection is pinged after 5 s without a frame. The ping times out after 5 s if another
// server is READY or this one passes its probes (later after an outage, or on a slow network), and
// otherwise after 40 s.
// A write gets the 40 s unless the server is DOWN. A TCP acknowledgement may take the whole Limit.
//
// Upgraded connections have no timeout, as in kubectl proxy. The kernel's retransmission timeout
// applies, and TCP keep-alive closes a dead idle connection after 150 s.
package silence

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// Limit is how long a server may be unresponsive. It matches client-go, which sends a ping after
	// 30 s without a frame, and closes the connection 15 s later.
	//
	// Source: k8s.io/apimachinery, pkg/util/net/http.go.
	Limit = 45 * time.Second

	// PingAfter is how long an HTTP/2 connection may be idle before it is pinged. It is also the
	// minimum ping timeout.
	PingAfter = 5 * time.Second

	// RestingPingAfter replaces PingAfter in idle mode, for a connection without streams. It is
	// client-go's interval, which the idle timeouts of load balancers allow for.
	RestingPingAfter = 30 * time.Second

	// PingOverdue is how long a pinged connection may receive nothing before new requests avoid it.
	PingOverdue = PingAfter + time.Second
	// QuickDial is the dial timeout if there is an alternative. It includes the DNS lookup and the
	// tunnel through an egress proxy.
	QuickDial = 2 * time.Second
	// SlowDial is the dial timeout if there is no alternative.
	//
	// Source: k8s.io/client-go, transport/cache.go.
	SlowDial = 30 * time.Second

	// QuickHandshake is the TLS handshake timeout if there is an alternative.
	QuickHandshake = 3 * time.Second
	// slowHandshake is the minimum TLS handshake timeout if there is no alternative.
	//
	// Source: k8s.io/client-go, transport/cache.go.
	slowHandshake = 10 * time.Second

	// defaultDialWait is the default of [HealthData.Prompt].
	defaultDialWait = 500 * time.Millisecond

	// pollInterval is how often a running timeout is recomputed from new health data.
	pollInterval = 500 * time.Millisecond
)

// HealthData is the health data of one server, from which its timeouts are computed.
type HealthData struct {
	// SilentSince is the time of the server's last activity if its probes time out, and zero
	// otherwise.
	SilentSince time.Time
	// AnsweringSince is the start of the current series of timely probe responses, or zero if the
	// latest probe got no response. LastProbe is the start of the latest completed probe.
	AnsweringSince, LastProbe time.Time
	// Alternative is true if another server of the cluster is healthy and can take the request.
	Alternative bool
	// Down is true if the server's state is DOWN.
	Down bool
	// Direct is true if the server is dialled by the name in the kubeconfig, as kubectl would.
	Direct bool
	// Resting is true in idle mode, in which timers should fire rarely. Woken is true just after idle
	// mode, when the only open connection is the one that was kept alive during it.
	Resting, Woken bool
	// Setup is how long a new connection to the server usually takes; zero if that is not known.
	Setup time.Duration
	// Prompt is how long a request waits for a dial before it uses an open connection. Default 500 ms.
	Prompt time.Duration
}

// Allow adapts the timeout of an operation that includes a dial to slow networks. It returns limit, or
// three times Setup if that is longer.
func (e HealthData) Allow(limit time.Duration) time.Duration { return max(limit, 3*e.Setup) }

// DialWait returns how long a request waits for a dial before it uses an open connection: Prompt, or
// 500 ms if that is zero.
func (e HealthData) DialWait() time.Duration { return cmp.Or(e.Prompt, defaultDialWait) }

// SlowToConnect reports whether dials usually exceed DialWait, so that a request should use an open
// connection without waiting.
func (e HealthData) SlowToConnect() bool { return e.Setup > e.DialWait() }

// Source returns the current health data of one server. It must not block.
type Source func() HealthData

// FailFast is the [Source] of a caller that has another server to try.
func FailFast() HealthData { return HealthData{Alternative: true} }

// connectionFailed reports whether a connection that has been waiting since began is presumed dead,
// because the server has responded on other connections for at least grace.
//
// After an outage, the server must also have been back for as long as the outage lasted. TCP
// retransmits with exponential backoff, so a working connection can take that long to recover.
func (e HealthData) connectionFailed(began time.Time, grace time.Duration) bool {
	if e.AnsweringSince.IsZero() || !e.LastProbe.After(began) {
		return false
	}
	recovered := later(began, e.AnsweringSince)
	return time.Since(recovered) >= max(grace, recovered.Sub(began))
}

// PingWait returns how long to wait for the acknowledgement of an HTTP/2 ping before calling PingWait
// again. If the result is not positive, the ping has timed out.
func (e HealthData) PingWait(sent time.Time) time.Duration {
	// Probes time out later on a slow network, so the other server may only seem to be READY until then.
	shouldFailOver := e.Alternative && time.Since(sent) >= e.Allow(PingAfter)
	if shouldFailOver || e.connectionFailed(sent, PingAfter) {
		return 0
	}
	return min(pollInterval, time.Until(sent.Add(Limit-PingAfter)))
}

// ConnectionWait returns how long to wait before checking an HTTP/1.1 connection again. active is when
// it last carried bytes. If the result is not positive, the connection has timed out.
// HTTP/1.1 has no pings, so the server's probes take their place.
func (e HealthData) ConnectionWait(active time.Time) time.Duration {
	if e.SilentSince.IsZero() {
		return max(PingAfter, time.Until(active.Add(Limit)))
	}
	return time.Until(later(active, e.SilentSince).Add(Limit))
}

var timeoutGuard = guard.At("connection timeout")

// Dial calls dial with the timeout quick. For the kubeconfig's server, the timeout extends to
// [SlowDial] while there is no alternative. A timeout is reported as [context.DeadlineExceeded].
func (s Source) Dial(
	ctx context.Context, quick time.Duration, dial func(context.Context) (net.Conn, error),
) (conn net.Conn, err error) {
	err = s.withTimeout(ctx, quick, func(e HealthData, began time.Time) time.Duration {
		if !e.Direct || e.Alternative {
			return 0
		}
		return time.Until(began.Add(SlowDial))
	}, func(ctx context.Context) error {
		// net.Dialer needs a deadline to divide the time among a host name's addresses.
		ctx, cancel := context.WithTimeout(ctx, SlowDial)
		defer cancel()
		conn, err = dial(ctx)
		return err
	})
	return conn, err
}

// Handshake runs a TLS handshake. If there is an alternative, it fails with [context.DeadlineExceeded]
// after quick. Otherwise it waits up to [Limit] for a paused server, as kubectl proxy would on its
// existing HTTP/2 connection.
func (s Source) Handshake(ctx context.Context, conn *tls.Conn, quick time.Duration) error {
	var deadline time.Time
	return s.withTimeout(ctx, quick, func(e HealthData, began time.Time) time.Duration {
		// Only the first check considers other servers. If one becomes READY later, the health checks
		// move the request.
		canFailOver := deadline.IsZero() && e.Alternative
		if canFailOver {
			return 0
		}
		if !e.Direct && e.connectionFailed(began, quick) {
			return 0
		}
		deadline = later(deadline, began.Add(slowHandshake))
		if !e.SilentSince.IsZero() {
			deadline = later(deadline, earlier(began, e.SilentSince).Add(Limit))
		}
		return time.Until(deadline)
	}, conn.HandshakeContext)
}

// withTimeout runs step with an extensible timeout. Once quick has elapsed, it polls remaining, and
// cancels step when the result is not positive.
func (s Source) withTimeout(
	ctx context.Context, quick time.Duration,
	remaining func(e HealthData, began time.Time) time.Duration, step func(context.Context) error,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	began := time.Now()
	timeoutGuard.Go(func() {
		timer := time.NewTimer(s().Allow(quick))
		defer timer.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-timer.C:
			}
			wait := remaining(s(), began)
			if wait <= 0 {
				return
			}
			timer.Reset(min(pollInterval, wait))
		}
	}, func() { cancel(context.DeadlineExceeded) })
	err := step(ctx)
	if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) {
		return cause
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
