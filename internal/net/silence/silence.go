// Package silence decides how long kuberelay waits for an API server that sends nothing.
//
// The rule: kuberelay gives up early only if it has something better to try, which is another
// server, or a new connection to a server that answers its probes. Otherwise it waits as long as
// kubectl proxy does, and no longer. A paused server and a vanished one look the same, so one
// [Limit] applies to both.
//
// Upgraded connections have no limit, as in kubectl proxy.
package silence

import (
	"context"
	"crypto/tls"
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

	// QuickHandshake is how long a TLS handshake may take if there is something better to try.
	QuickHandshake = 3 * time.Second
	// slowHandshake is the least time for a handshake if there is not.
	//
	// Source: k8s.io/client-go, transport/cache.go.
	slowHandshake = 10 * time.Second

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
	// Alternative says that another server of the cluster is READY.
	Alternative bool
}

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
	if e.connectionFailed(sent, PingAfter) {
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

var watching = guard.At("TLS handshake timeout")

// Handshake runs a TLS handshake. It fails with [context.DeadlineExceeded] after quick if there
// is something better to try. Otherwise it lasts through a pause of the server, because kubectl
// proxy would send the request over the HTTP/2 connection that it already has.
func (s Source) Handshake(ctx context.Context, conn *tls.Conn, quick time.Duration) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	began := time.Now()
	watching.Go(func() { s.awaitTimeout(ctx, began, quick) }, func() { cancel(context.DeadlineExceeded) })
	err := conn.HandshakeContext(ctx)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// awaitTimeout returns when a handshake has to be given up, or ctx ends.
func (s Source) awaitTimeout(ctx context.Context, began time.Time, quick time.Duration) {
	timer := time.NewTimer(quick)
	defer timer.Stop()
	deadline := began.Add(slowHandshake)
	for first := true; ; first = false {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		e := s()
		if !e.SilentSince.IsZero() {
			deadline = later(deadline, earlier(began, e.SilentSince).Add(Limit))
		}
		// If another server becomes READY later, the health checks move the request. A timeout
		// would come too late for a retry.
		if first && e.Alternative || e.connectionFailed(began, quick) || time.Until(deadline) <= 0 {
			return
		}
		timer.Reset(min(recheck, time.Until(deadline)))
	}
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
