package passthrough

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/upstream"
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

// Transfer assigns the connections that lead to one IP:port of a server that is dialled by name to that
// address's own upstream and Activity. They stay open. It reports whether there were any.
func (a *Activity) Transfer(address string, u *upstream.Upstream, to *Activity) (found bool) {
	for key, value := range a.remotes.Range {
		c := key.(*connection)
		remote := value.(net.Addr)
		if remote.String() == address && c.changeActivity(a, to, remote) {
			c.trackAt(u)
			found = true
		}
	}
	return found
}

// changeActivity moves the connection between two activities, unless it has left the first.
func (c *connection) changeActivity(from, to *Activity, remote net.Addr) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, open := from.remotes.Load(c); !open {
		return false
	}
	from.remove(c)
	to.receive() // the connection's earlier data is not recorded there, and it must not seem quiet
	to.add(c, remote)
	c.activity.Store(to)
	return true
}

func (c *connection) leaveActivity() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.activity.Load().remove(c)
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
