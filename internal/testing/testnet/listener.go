package testnet

import (
	"net"
	"sync"
)

// backlog is how many connections may wait for Accept.
const backlog = 1024

// Listener accepts the connections that are offered to it.
type Listener struct {
	address net.Addr
	reset   func(net.Conn)
	waiting chan net.Conn

	mu     sync.Mutex // orders Offer and Close
	closed chan struct{}
}

// NewListener returns a listener that calls reset for each connection that was not accepted before Close.
func NewListener(address net.Addr, reset func(net.Conn)) *Listener {
	return &Listener{address: address, reset: reset, waiting: make(chan net.Conn, backlog), closed: make(chan struct{})}
}

// Offer queues the server's end of a connection. It reports false if the listener is closed, or its queue is full.
func (l *Listener) Offer(c net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isClosed() {
		return false
	}
	select {
	case l.waiting <- c:
		return true
	default:
		return false
	}
}

// Waiting returns the queue that Accept reads.
func (l *Listener) Waiting() <-chan net.Conn { return l.waiting }

// Accept implements [net.Listener].
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.waiting:
		return c, nil
	case <-l.closed:
		return nil, &net.OpError{Op: "accept", Net: l.address.Network(), Addr: l.address, Err: net.ErrClosed}
	}
}

// Close implements [net.Listener].
func (l *Listener) Close() error {
	l.mu.Lock()
	if !l.isClosed() {
		close(l.closed)
	}
	l.mu.Unlock()
	for {
		select {
		case c := <-l.waiting:
			l.reset(c)
		default:
			return nil
		}
	}
}

// Addr implements [net.Listener].
func (l *Listener) Addr() net.Addr { return l.address }

func (l *Listener) isClosed() bool {
	select {
	case <-l.closed:
		return true
	default:
		return false
	}
}
