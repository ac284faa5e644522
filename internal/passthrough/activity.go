package passthrough

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Activity tracks the connections to one server, and what they show of its health. It is safe for concurrent use.
type Activity struct {
	created  time.Time
	open     atomic.Int64
	received atomic.Int64 // a duration since created, so that setting the clock has no effect
	remotes  sync.Map     // the server's net.Addr by *connection
}

// NewActivity returns the Activity of a server without connections.
func NewActivity() *Activity { return &Activity{created: time.Now()} }

// Load reports whether the server has connections, and the time since which it has sent nothing on any.
func (a *Activity) Load() (open bool, received time.Time) {
	return a.open.Load() > 0, a.created.Add(time.Duration(a.received.Load()))
}

// ResetAt resets the connections that lead to one IP:port of a server that is dialled by name.
func (a *Activity) ResetAt(address string) {
	for c, remote := range a.remotes.Range {
		if remote.(net.Addr).String() == address {
			c.(*connection).cut(flight.ErrCut)
		}
	}
}

func (a *Activity) add(c *connection, remote net.Addr) {
	a.open.Add(1)
	a.remotes.Store(c, remote)
}

func (a *Activity) remove(c *connection) {
	a.remotes.Delete(c)
	a.open.Add(-1)
}

func (a *Activity) receive() { a.received.Store(int64(time.Since(a.created))) }
