package h1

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

var checkingSilence = guard.At("silent connection")

// limitSilence ends the connection if its upstream vanishes, whatever the connection waits for
// at that time: a write, a response's head, or the rest of a body.
func (c *conn) limitSilence() {
	silence.LimitTCP(c.sock)
	c.silenceTimer.Store(checkingSilence.After(silence.Limit, c.checkSilence))
	if c.cause.Load() != nil { // it was killed meanwhile
		c.stopSilenceTimer()
	}
}

func (c *conn) checkSilence() {
	active := c.sock.opened.Add(time.Duration(c.sock.active.Load()))
	if wait := c.t.o.Evidence().ConnectionWait(active); wait <= 0 {
		c.kill(errSilent)
	} else if timer := c.silenceTimer.Load(); timer != nil {
		timer.Reset(wait)
	}
}

func (c *conn) stopSilenceTimer() {
	if timer := c.silenceTimer.Swap(nil); timer != nil {
		timer.Stop()
	}
}
