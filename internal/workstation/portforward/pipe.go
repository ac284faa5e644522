package portforward

import (
	"context"
	"net"
	"sync"
)

// Pipe is a listener in memory. The daemon behind it acts with the user's credential, so
// nothing outside the process may reach it.
type Pipe struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// NewPipe returns an open Pipe.
func NewPipe() *Pipe { return &Pipe{conns: make(chan net.Conn), closed: make(chan struct{})} }

// Dial returns a connection whose other end Accept has returned.
func (p *Pipe) Dial(ctx context.Context) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case p.conns <- far:
		return near, nil
	case <-p.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Accept implements net.Listener.
func (p *Pipe) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (p *Pipe) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

// Addr is a Unix address, which the daemon knows to be local.
func (*Pipe) Addr() net.Addr { return &net.UnixAddr{Net: "unix", Name: "@in-process"} }

// Duplicate lets the daemon take the Pipe as an inherited socket.
func (p *Pipe) Duplicate() (net.Listener, error) { return p, nil }
