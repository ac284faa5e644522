package portforward

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/backoff"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	retryAfter = 200 * time.Millisecond
	// firstOpenTimeout is how long a session may take to accept a connection before another session is tried.
	// The timeout doubles with each attempt, for slow networks. maxOpenTimeout is below the 30 seconds for
	// which a node waits for a connection's second stream.
	firstOpenTimeout = 2 * time.Second
	maxOpenTimeout   = 16 * time.Second
)

var interruptGuard = guard.At("forward: end of a connection")

// A link is a connection that the pod's node has accepted.
type link struct {
	streams
	entry    *entry
	pod, uid string
}

// serve forwards a client's connection to the target's i-th port. Unless the pod closes the connection
// cleanly, the client gets a reset, so that it cannot mistake truncated data for a complete response.
//
// Unless something fails, each client's connection makes exactly one connection to the pod. Unlike kubectl,
// serve prints no line for a connection that works.
func (f *forwarder) serve(client *net.TCPConn, t *tracker, i int) {
	_ = client.SetLinger(0)
	l, err := f.connect(t, i)
	if err != nil {
		return
	}
	stop := interruptGuard.OnDone(f.ctx, func() {
		_ = client.Close()
		l.entry.close()
	})
	defer stop()

	c := &transfer{link: l, client: client}
	clean := false
	defer func() {
		f.pool.release(l.entry, err != nil) // first, so that the client's next attempt finds no suspect session
		c.finish(clean)
	}()
	err = c.run()
	switch {
	case f.ctx.Err() != nil:
		// Forwarding is shutting down, so there is no failure to report.
	case err == nil:
		clean = !c.clientGone.Load()
	case errors.Is(err, errLost) || errors.Is(err, errBlocked):
		f.pool.retire(l.entry)
		l.entry.reported.Do(func() { f.say("%s: %v %s; its open connections were reset", t.Target, err, l.pod) })
	default:
		// The response may be complete. On systems where a reset discards data, close cleanly, as kubectl does.
		clean = !resetKeepsData && c.delivered
		t.invalidate()
		f.say("%s: a connection to pod %s was reset: %v", t.Target, l.pod, err)
	}
}

// connect tries until ConnectTimeout has passed. The client's bytes wait in its socket. Time in which
// other clients hold up the pod's sessions does not count, because nothing has failed then.
func (f *forwarder) connect(t *tracker, i int) (link, error) {
	deadline := time.Now().Add(f.ConnectTimeout)
	openTimeout := f.openTimeout
	for attempt := 0; ; attempt++ {
		l, err := f.attempt(deadline, t, i, openTimeout)
		if errors.Is(err, errStalled) && l.entry != nil {
			openTimeout = backoff.Next(openTimeout, f.openTimeout, maxOpenTimeout)
		}
		switch {
		case f.ctx.Err() != nil && err != nil:
			return l, err
		case err == nil:
			t.report(nil)
			return l, nil
		case l.pod != "" && f.pool.heldUp(l.uid):
			deadline = time.Now().Add(f.ConnectTimeout)
		case attempt == 0 && time.Now().Before(deadline): // an idle session may have ended long ago
			continue
		default:
			t.report(err)
		}
		if !pause(f.ctx) || !time.Now().Before(deadline) {
			return l, err
		}
	}
}

// attempt tries once to connect to the pod. On an error, l has the fields that were set before the failure.
func (f *forwarder) attempt(deadline time.Time, t *tracker, i int, openTimeout time.Duration) (l link, err error) {
	ctx, cancel := context.WithDeadline(f.ctx, deadline)
	defer cancel()
	to, err := t.destination(ctx)
	if err != nil {
		return l, err
	}
	l.pod = to.pod
	l.uid = to.uid
	if l.entry, err = f.pool.acquire(ctx, to); err != nil {
		if !errors.Is(err, errStalled) {
			t.invalidate()
		}
		return l, err
	}
	l.streams, err = l.entry.open(f.ctx, to.podPorts[i], openTimeout)
	switch {
	case err == nil:
		return l, nil
	case errors.Is(err, errStalled):
		f.pool.demote(l.entry)
	default:
		f.pool.retire(l.entry)
	}
	f.pool.release(l.entry, true)
	return l, err
}

// pause waits before another attempt. It returns false if ctx ends first.
func pause(ctx context.Context) bool {
	select {
	case <-time.After(retryAfter):
		return true
	case <-ctx.Done():
		return false
	}
}
