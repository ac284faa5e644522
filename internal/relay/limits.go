package relay

import (
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/connlimit"
)

const (
	// handshakeTimeout is how long a caller has for TLS and its request.
	handshakeTimeout = 5 * time.Second
	// connectTimeout bounds the connection to the API server. Callers wait two seconds.
	connectTimeout = 2 * time.Second

	// Unfinished handshakes from one IP address, and from all.
	maxHandshakesOfHost = 128
	maxHandshakes       = 1024
	// maxDials is how many handshakes this host has under way with one peer. When all clusters
	// are cut off at once, the others wait instead of being refused.
	maxDials = 32

	maxConnectionsOfPeer = 4096
)

// maxConnections leaves most file descriptors to this host's own clients.
func maxConnections() int { return connlimit.Room(4) }

// limiter bounds a count for each key, and the sum of them.
type limiter struct {
	each, all int

	mu     sync.Mutex
	counts map[string]int
	sum    int
}

func newLimiter(each, all int) *limiter {
	// One caller may use at most half of the total.
	return &limiter{each: min(each, all/2), all: all, counts: make(map[string]int)}
}

// take reserves a slot for key, and reports whether one was free. If so, the caller must call release.
func (l *limiter) take(key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counts[key] >= l.each || l.sum >= l.all {
		return false
	}
	l.counts[key]++
	l.sum++
	return true
}

func (l *limiter) release(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sum--
	l.counts[key]--
	if l.counts[key] == 0 {
		delete(l.counts, key)
	}
}

func (l *limiter) len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sum
}
