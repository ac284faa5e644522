package connlimit

import (
	"net"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

const (
	// maxLimit is one listener's limit if descriptors are plentiful.
	maxLimit = 16384
	// maxCapacity is the size of the shared budget if descriptors are plentiful.
	maxCapacity = 4 * maxLimit
	// minLimit is a listener's limit if hardly any descriptors are left.
	minLimit = 16
	// reserved are the descriptors kept for probes, operators, peers, logs and
	// files.
	reserved = 256
	// descriptorsPerConn is how many descriptors a client's connection may need: its own, and
	// two to API servers.
	descriptorsPerConn = 3
)

// Room returns 1/n of the number of connections that the process has file descriptors for. It is the limit
// for a server without a [Limiter].
func Room(n int) int { return min(maxLimit, max(minLimit, capacity(descriptors())/n)) }

// capacity returns how many connections the given number of file descriptors allows. 0 means unlimited
// descriptors.
func capacity(descriptors int) int {
	if descriptors == 0 {
		return maxCapacity
	}
	return min(maxCapacity, max(minLimit, (descriptors-reserved)/descriptorsPerConn))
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
