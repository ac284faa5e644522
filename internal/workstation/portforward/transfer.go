package portforward

import (
	"errors"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/duplex"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// errorStreamTimeout bounds the wait for the error stream after the data has ended.
	errorStreamTimeout = 5 * time.Second
	// flushTimeout is how long a client may read nothing after the pod's side has ended.
	flushTimeout = time.Minute
	flushPoll    = 20 * time.Millisecond
	// resetKeepsData is true where a client can read all data that was sent before a reset. Other
	// systems do not tell when the client has all data, and Windows discards even received data.
	resetKeepsData = runtime.GOOS == "linux"
)

var errAborted = errors.New("the pod's node gave no reason")

var (
	sendGuard        = guard.At("forward: to the pod")
	errorStreamGuard = guard.At("forward: error stream")
)

// A transfer copies between a client and the streams of its link.
type transfer struct {
	link
	client *net.TCPConn
	work   sync.WaitGroup

	delivered    bool        // the client was sent data
	clientClosed atomic.Bool // the client has sent all of its data
	clientGone   atomic.Bool // the client's connection has failed
	podEnded     atomic.Bool // the node has ended the data stream
	awaitingPod  atomic.Bool // the client's data is more recent than the pod's
}

// run copies in both directions until the pod or the client ends the connection. A client
// that leaves is no error.
func (c *transfer) run() error {
	defer c.streams.discard()
	nodeError := make(chan []byte, 1)
	errorStreamGuard.GoIn(&c.work, func() {
		message, _ := io.ReadAll(io.LimitReader(c.errors, maxErrorBytes)) // a stream's only error is EOF
		nodeError <- message
		_ = c.errors.Reset()
	}, func() { close(nodeError) })
	sendGuard.GoIn(&c.work, c.send)

	if _, err := io.Copy(writerFunc(c.toClient), c.data); err != nil {
		sendGuard.GoIn(&c.work, c.abandon) // waits if the session is blocked
	}
	c.podEnded.Store(true)
	// The data stream returns EOF after a clean close, a reset and a lost session alike, so check the error stream.
	var message []byte
	select {
	case message = <-nodeError:
	case <-time.After(errorStreamTimeout):
	}
	// A node also stops reading after a clean close, which matters if the client was sending.
	stillSending := c.awaitingPod.Load() && !c.clientClosed.Load() && !c.clientGone.Load()
	if len(message) > 0 || stillSending {
		c.entry.scheduleCheck()
	}
	switch {
	case c.clientGone.Load():
		return nil
	case len(message) > 0:
		return errors.New(string(message))
	case c.entry.blocked.Load():
		return errBlocked
	case c.entry.lost():
		return errLost
	}
	// If the stream is finished although this side has not closed it, the node has reset it. A node that
	// closes a session resets its streams first.
	if c.data.IsFinished() && !c.clientClosed.Load() && !c.clientGone.Load() {
		return errAborted
	}
	return nil
}

// send copies from the client to the pod.
func (c *transfer) send() {
	if _, err := io.Copy(writerFunc(c.toPod), c.client); err != nil {
		c.abandon()
		return
	}
	c.clientClosed.Store(true)
	_ = c.data.Close() // the client may still read
}

// abandon tells the node that the client has gone.
func (c *transfer) abandon() {
	c.clientGone.Store(true)
	_ = c.data.Reset()
}

// toPod drops the data once the pod's side has ended, because some clients begin to read only
// when they have written everything.
func (c *transfer) toPod(p []byte) (int, error) {
	if !c.podEnded.Load() {
		c.awaitingPod.Store(true)
		_, _ = c.data.Write(p) // the other direction reports a lost session
	}
	return len(p), nil
}

func (c *transfer) toClient(p []byte) (int, error) {
	c.delivered = true
	c.awaitingPod.Store(false)
	c.entry.delivering.Add(1)
	defer c.entry.delivering.Add(-1)
	return c.client.Write(p)
}

// finish closes the client's connection, cleanly or with a reset, once the client has received
// all data: a reset discards what the kernel has not sent yet. Closing a socket to which the
// client still writes causes a reset, too.
func (c *transfer) finish(clean bool) {
	if clean {
		_ = c.client.SetLinger(-1)
		_ = c.client.CloseWrite()
	}
	for last, progress := 0, time.Now(); time.Since(progress) < flushTimeout; time.Sleep(flushPoll) {
		n := duplex.Unsent(c.client)
		if n == 0 {
			break
		}
		if n != last {
			last = n
			progress = time.Now()
		}
	}
	_ = c.client.Close()
	c.work.Wait()
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
