package portforward

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	retryAfter = 200 * time.Millisecond
	// firstPatience is how long a session may take to accept a connection before another
	// session is tried. SPDY has no flow control here: one client that does not read holds up
	// its whole session. The time doubles with each attempt, for slow networks.
	firstPatience = 2 * time.Second
)

var interrupting = guard.At("forward: end of a connection")

// A link is a connection that the pod's node has accepted.
type link struct {
	streams
	entry *entry
	pod   string
}

// serve forwards a client's connection to the target's i-th port. Unless the pod ends the
// connection in order, the client gets a reset: it must not take a part for the whole.
func (f *forwarder) serve(client *net.TCPConn, t *tracker, i int) {
	_ = client.SetLinger(0)
	l, err := f.connect(t, i)
	if err != nil {
		return
	}
	stop := interrupting.OnDone(f.ctx, func() {
		_ = client.Close()
		l.entry.close()
	})
	defer stop()

	c := &transfer{link: l, client: client}
	inOrder := false
	defer func() {
		f.pool.release(l.entry, err != nil) // first, so that the client's next attempt finds no suspect session
		c.finish(inOrder)
	}()
	switch err = c.run(); {
	case f.ctx.Err() != nil:
	case err == nil:
		inOrder = !c.clientGone.Load()
	case errors.Is(err, errLost) || errors.Is(err, errBlocked):
		f.pool.retire(l.entry)
		l.entry.reported.Do(func() { f.say("%s: %v %s; its open connections were reset", t.Target, err, l.pod) })
	default:
		// The answer may be complete. Where a reset would cut it, the connection ends as with kubectl.
		inOrder = !resetKeepsData && c.delivered
		t.doubt()
		f.say("%s: a connection to pod %s was reset: %v", t.Target, l.pod, err)
	}
}

// connect tries until ConnectTimeout has passed. The client's bytes wait in its socket.
func (f *forwarder) connect(t *tracker, i int) (link, error) {
	ctx, cancel := context.WithTimeout(f.ctx, f.ConnectTimeout)
	defer cancel()
	patience := firstPatience
	for attempt := 0; ; attempt++ {
		l, err := f.attempt(ctx, t, i, patience)
		switch {
		case f.ctx.Err() != nil && err != nil:
			return l, err
		case err == nil:
			t.report(nil)
			return l, nil
		case errors.Is(err, errStalled):
			patience *= 2
		}
		if attempt == 0 && ctx.Err() == nil { // an idle session may have ended long ago
			continue
		}
		t.report(err)
		if !pause(ctx) {
			return l, err
		}
	}
}

func (f *forwarder) attempt(ctx context.Context, t *tracker, i int, patience time.Duration) (link, error) {
	to, err := t.destination(ctx)
	if err != nil {
		return link{}, err
	}
	e, err := f.pool.acquire(ctx, to)
	if err != nil {
		t.doubt()
		return link{}, err
	}
	opened, err := e.open(ctx, to.podPorts[i], patience)
	if err != nil {
		f.pool.retire(e)
		f.pool.release(e, true)
		return link{}, err
	}
	return link{opened, e, to.pod}, nil
}

// pause waits before another attempt, and reports whether there is time for one.
func pause(ctx context.Context) bool {
	select {
	case <-time.After(retryAfter):
		return true
	case <-ctx.Done():
		return false
	}
}
