package httpclient

import (
	"fmt"
	"net"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// errSilent is the cause of a connection's end when its upstream has vanished.
var errSilent net.Error = silent{}

type silent struct{}

func (silent) Error() string {
	return fmt.Sprintf("the server has shown no sign of life for %v", silence.Limit)
}
func (silent) Timeout() bool   { return true }
func (silent) Temporary() bool { return false }

var silenceCheckGuard = guard.At("silent connection")

// limitSilence ends the connection if its upstream vanishes, whatever the connection waits for at that time:
// a write, a response's headers, or the rest of a body.
func (c *conn) limitSilence() {
	silence.LimitTCP(c.sock)
	c.silenceTimer.Store(silenceCheckGuard.After(keepOpenEvery, c.checkSilence))
	if c.cause.Load() != nil { // it was killed meanwhile
		c.stopSilenceTimer()
	}
}

func (c *conn) checkSilence() {
	active := c.sock.opened.Add(time.Duration(c.sock.active.Load()))
	if wait := c.t.o.HealthData().ConnectionWait(active); wait <= 0 {
		c.kill(errSilent)
	} else if timer := c.silenceTimer.Load(); timer != nil {
		timer.Reset(min(wait, c.keepOpen(active)))
	}
}

func (c *conn) stopSilenceTimer() {
	if timer := c.silenceTimer.Swap(nil); timer != nil {
		timer.Stop()
	}
}

// The values of conn.wait. Each byte that keepOpen sends adds one.
const (
	notWaiting = iota
	waiting    // a request is sent completely, and its response has not begun
)

const (
	// keepOpenEvery is a third of the time after which client-go pings a quiet connection. Its other
	// requests keep that connection busy too, and an outage may delay the byte.
	keepOpenEvery = 10 * time.Second
	// recordHeader begins a TLS record with recordSize bytes of data (RFC 8446, section 5.2).
	recordHeader = "\x17\x03\x03\x40\x00"
	recordSize   = 16 << 10
)

// keepOpen keeps a load balancer from closing the connection as idle while a response takes long,
// and returns when to call it again. HTTP/1.1 has no ping. So keepOpen sends the next byte of a TLS
// record that it never completes, and the connection is closed after the response. To the server,
// that is a next request on a slow network, of which nothing can be read yet.
func (c *conn) keepOpen(active time.Time) time.Duration {
	state := c.wait.Load()
	if state == notWaiting || state > recordSize || c.t.o.TLS == nil {
		return keepOpenEvery
	}
	if left := time.Until(active.Add(time.Duration(state) * keepOpenEvery)); left > 0 {
		return left
	}
	if c.wait.CompareAndSwap(state, state+1) {
		// This bypasses sock, which would count it as activity. The reader notices a failure.
		_, _ = c.sock.Conn.Write([]byte{recordHeader[min(int(state), len(recordHeader))-1]})
	}
	return keepOpenEvery
}
