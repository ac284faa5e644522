package connlimit

import (
	"net"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

const (
	// maxRoom is the limit if descriptors are plentiful.
	maxRoom = 16384
	// minRoom is the limit if there are hardly any descriptors.
	minRoom = 16
	// reserved are the descriptors kept for probes, operators, peers, logs and
	// files.
	reserved = 256
	// descriptorsPerConn is how many descriptors a client's connection may need: its own, and
	// two to API servers.
	descriptorsPerConn = 3
)

// Room is the limit that each of n servers of this process can have.
func Room(n int) int { return room(descriptors(), n) }

func room(descriptors, servers int) int {
	if descriptors == 0 {
		return maxRoom
	}
	return min(maxRoom, max(minRoom, (descriptors-reserved)/descriptorsPerConn/max(servers, 1)))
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
