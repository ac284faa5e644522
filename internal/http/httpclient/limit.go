package httpclient

import (
	"crypto/tls"
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

// If the upstream refuses a connection while others are open, it probably limits their number. Requests
// then wait for the open connections, and the pool stays below that number for a while.

const (
	// headroom is how many connections are left to others, such as probes, at an upstream that
	// limits them.
	headroom = 2
	// limitFor is how long such a limit is remembered. It grows by one each second, because the
	// upstream may have had another reason.
	limitFor = time.Minute
)

// classifyDial says whether a dial may have failed because too many connections are open.
func classifyDial(err *Error) dialState {
	switch kind := neterr.Of(err); {
	case err.Timeout(), errors.Is(err, ErrClosed), errors.As(err, new(DeclinedError)),
		errors.As(err, new(*tls.CertificateVerificationError)),
		kind == neterr.NetworkUnreachable, kind == neterr.HostUnreachable:
		return dialFailed
	case err.Phase == PhaseHandshake:
		return dialRejected
	}
	return dialRefused
}

// setLimit keeps the number of connections below what it is now. t.mu is held.
func (t *Transport) setLimit() {
	t.queue.limit = max(1, len(t.conns)-headroom)
	t.queue.limited = time.Now()
}

// allowed returns how many connections there may be, if the upstream has refused one. The limit
// ends with the last connection, because the upstream was then probably down. t.mu is held.
func (t *Transport) allowed(now time.Time) (n int, limited bool) {
	q := &t.queue
	if q.limited.IsZero() {
		return 0, false
	}
	age := now.Sub(q.limited)
	if age >= limitFor || len(t.conns) == 0 {
		q.limited = time.Time{}
		return 0, false
	}
	return q.limit + int(age/time.Second), true
}

// isSurplus reports whether a connection that has become idle would keep others out. t.mu is held.
func (t *Transport) isSurplus(now time.Time) bool {
	allowed, limited := t.allowed(now)
	if !limited {
		return false
	}
	overLimit := len(t.conns) > allowed && t.returning() > 1
	return overLimit || len(t.idle) > len(t.queue.waiters)
}

// returning counts the connections that are idle, or will be in a bounded time. t.mu is held.
func (t *Transport) returning() (n int) {
	for c := range t.conns {
		if !c.long.Load() {
			n++
		}
	}
	return n
}
