package connlimit

import (
	"net"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

const (
	// maxRoom is one listener's limit if descriptors are plentiful.
	maxRoom = 16384
	// plentiful is the size of the budget in that case.
	plentiful = 4 * maxRoom
	// minRoom is a listener's limit if hardly any descriptors are left.
	minRoom = 16
	// reserved are the descriptors kept for probes, operators, peers, logs and
	// files.
	reserved = 256
	// descriptorsPerConn is how many descriptors a client's connection may need: its own, and
	// two to API servers.
	descriptorsPerConn = 3
)

// Room is an nth of the connections for which the process has descriptors, for a server that has no
// [Limiter].
func Room(n int) int { return min(maxRoom, max(minRoom, capacity(descriptors())/n)) }

// capacity is for how many connections the descriptors suffice. 0 descriptors means no limit.
func capacity(descriptors int) int {
	if descriptors == 0 {
		return plentiful
	}
	return min(plentiful, max(minRoom, (descriptors-reserved)/descriptorsPerConn))
}

// Listen wraps l so that [Limiter.Enter] can track its connections. If the process
// has no file descriptor for a new connection, a waiting connection is closed.
func (c *Limiter) Listen(l net.Listener) net.Listener { return &listener{l, c} }

type listener struct {
	net.Listener
	limiter *Limiter
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err == nil {
			return wrap(conn, &tracked{limiter: l.limiter}), nil
		}
		if !neterr.Of(err).OutOfFiles() || !l.limiter.evictOne() {
			return nil, err
		}
	}
}

// evictOne closes the most expendable connection, and reports whether there was
// one.
func (c *Limiter) evictOne() bool {
	c.mu.Lock()
	m := c.takeWaiting(&c.queues)
	c.mu.Unlock()
	c.evict(eviction{m, Full}, Peer{})
	return m != nil
}
