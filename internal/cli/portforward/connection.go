package portforward

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	retryAfter = 200 * time.Millisecond
	// firstPatience is how long a session may take to accept a connection before another
	// session is tried. SPDY has no flow control here: one client that does not read holds up
	// its whole session. The time doubles with each attempt, for slow networks.
	firstPatience = 2 * time.Second
	// verdictWithin bounds the wait for the error stream after the data has ended.
	verdictWithin = 5 * time.Second
)

var errAborted = errors.New("the pod's node gave no reason")

var (
	sending        = guard.At("forward: to the pod")
	readingVerdict = guard.At("forward: error stream")
	interrupting   = guard.At("forward: end of a connection")
)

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
	defer func() { f.pool.release(l.entry, err != nil) }()
	stop := interrupting.OnDone(f.ctx, func() {
		_ = client.Close()
		l.entry.close()
	})
	defer stop()

	err = f.carry(client, l)
	switch {
	case err == nil || f.ctx.Err() != nil:
	case errors.Is(err, errLost):
		f.pool.retire(l.entry)
		l.entry.reported.Do(func() { f.say("%s: %v %s; its open connections were reset", t.Target, errLost, l.pod) })
	default:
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

// carry copies in both directions until the pod or the client ends the connection. A client
// that leaves is no error.
func (f *forwarder) carry(client *net.TCPConn, l link) error {
	defer l.entry.discard(l.streams)
	var message []byte
	verdict := make(chan struct{})
	readingVerdict.Join(&f.work, func() {
		message, _ = io.ReadAll(io.LimitReader(l.errors, maxErrorBytes)) // a stream's only error is EOF
		_ = l.errors.Reset()
	}, func() { close(verdict) })
	left := make(chan struct{})
	var endedHere atomic.Bool
	sending.Join(&f.work, func() {
		from := &watchedReader{Reader: client}
		_, _ = io.Copy(l.data, from) // the other direction reports a lost session
		endedHere.Store(true)
		if from.failed {
			close(left)
			_ = l.data.Reset()
			return
		}
		_ = l.data.Close() // the client may still read
	})

	from := &watchedReader{Reader: l.data}
	if _, _ = io.Copy(client, from); !from.ended { // the client has left
		return nil
	}
	// A stream reads the same after an orderly end, a reset and the loss of its session.
	select {
	case <-left:
		return nil
	case <-verdict:
		if len(message) > 0 {
			return errors.New(string(message))
		}
	case <-time.After(verdictWithin):
	}
	if l.entry.lost() {
		return errLost
	}
	// Only the node's reset finishes a stream that was not ended here. A node that closes
	// a session resets its streams first.
	if s, ok := l.data.(interface{ IsFinished() bool }); ok && s.IsFinished() && !endedHere.Load() {
		return errAborted
	}
	_ = client.SetLinger(-1)
	return nil
}

// watchedReader tells which side has ended an io.Copy.
type watchedReader struct {
	io.Reader
	ended, failed bool
}

func (r *watchedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.ended = errors.Is(err, io.EOF)
	r.failed = err != nil && !r.ended
	return n, err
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
