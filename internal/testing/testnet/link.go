package testnet

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// The ends of a link.
const (
	Client = iota
	Server
)

// DefaultWindow is the default of [Link.Window].
const DefaultWindow = 256 << 10

// Carrier decides when, and whether, the bytes of a link arrive. It delivers them by changing [Link.Flows].
type Carrier interface {
	// Carry takes bytes for an end, and must copy them. The link's lock is held.
	Carry(to int, p []byte)
	// CarryEOF takes the end of the stream. The link's lock is held.
	CarryEOF(to int)
	// Woken is called without the lock, before a read or write that had to wait returns.
	Woken()
}

// Link is one TCP connection.
type Link struct {
	// Window is the number of unread bytes at which a writer blocks. Set it before the first write.
	Window int
	// Flows are the two directions, by the end that they lead to. Use them only with the link's lock held.
	Flows [2]Flow

	carrier Carrier
	mu      sync.Mutex
	changed chan struct{} // guarded by mu; closed at each change
}

// Flow is one direction of a link.
type Flow struct {
	Received []byte
	Size     int   // of Received and of the bytes in transit
	End      error // what the reader gets after Received
	Broken   error // what the writer gets
	Closed   bool  // the reader has closed its end
}

// NewLink returns a link and its ends.
func NewLink(carrier Carrier, client, server net.Addr) (*Link, [2]*Conn) {
	l := &Link{Window: DefaultWindow, carrier: carrier, changed: make(chan struct{})}
	return l, [2]*Conn{
		{link: l, side: Client, local: client, remote: server},
		{link: l, side: Server, local: server, remote: client},
	}
}

// Inspect calls f with the link's lock held.
func (l *Link) Inspect(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

// Update is like [Link.Inspect], and then wakes the readers and writers that wait.
func (l *Link) Update(f func()) {
	l.Inspect(func() {
		f()
		l.wake()
	})
}

// wake wakes the readers and writers that wait. mu is held.
func (l *Link) wake() {
	close(l.changed)
	l.changed = make(chan struct{})
}

// Conn is one end of a link.
type Conn struct {
	link          *Link
	side          int
	local, remote net.Addr

	readBy, writeBy time.Time // guarded by link.mu
}

// Side returns [Client] or [Server].
func (c *Conn) Side() int { return c.side }

// TryRead reads without waiting, as is possible with a socket.
func (c *Conn) TryRead(p []byte) (int, error) {
	empty := false
	c.link.Inspect(func() {
		in := &c.link.Flows[c.side]
		empty = len(in.Received) == 0 && in.End == nil && !in.Closed
	})
	if empty {
		return 0, syscall.EAGAIN
	}
	return c.Read(p)
}

// Read implements [net.Conn].
func (c *Conn) Read(p []byte) (n int, err error) {
	l, in := c.link, &c.link.Flows[c.side]
	err = c.attempt("read", &c.readBy, func() (done bool, err error) {
		switch {
		case len(in.Received) > 0:
			n = copy(p, in.Received)
			if in.Size >= l.Window && in.Size-n < l.Window { // the other end may write again
				l.wake()
			}
			in.Received = in.Received[n:]
			in.Size -= n
			return true, nil
		case in.End != nil:
			return true, in.End
		}
		return len(p) == 0, nil
	})
	return n, err
}

// Write implements [net.Conn].
func (c *Conn) Write(p []byte) (n int, err error) {
	l, out := c.link, &c.link.Flows[1-c.side]
	err = c.attempt("write", &c.writeBy, func() (done bool, err error) {
		switch {
		case out.Broken != nil:
			return true, out.Broken
		case len(p) == 0:
		case out.Size < l.Window:
			n = len(p)
			out.Size += n
			l.carrier.Carry(1-c.side, p)
		default:
			return false, nil
		}
		return true, nil
	})
	return n, err
}

// attempt calls try with the link's lock held, until try is done, the deadline has passed, or c is closed.
func (c *Conn) attempt(op string, by *time.Time, try func() (done bool, err error)) error {
	l := c.link
	for waited := false; ; waited = true {
		var err error
		done := true
		l.mu.Lock()
		switch {
		case l.Flows[c.side].Closed:
			err = net.ErrClosed
		case !by.IsZero() && !time.Now().Before(*by):
			err = os.ErrDeadlineExceeded
		default:
			done, err = try()
		}
		changed, deadline := l.changed, *by
		l.mu.Unlock()
		if !done {
			await(changed, deadline)
			continue
		}
		if waited {
			l.carrier.Woken()
		}
		if err == nil || errors.Is(err, io.EOF) {
			return err
		}
		return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
	}
}

// await waits for a change, or until a deadline that is not zero.
func await(changed <-chan struct{}, by time.Time) {
	if by.IsZero() {
		<-changed
		return
	}
	timer := time.NewTimer(time.Until(by))
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	}
}

// CloseWrite ends the stream to the other end.
func (c *Conn) CloseWrite() error {
	c.link.Update(func() {
		if out := &c.link.Flows[1-c.side]; out.Broken == nil {
			out.Broken = syscall.EPIPE
			c.link.carrier.CarryEOF(1 - c.side)
		}
	})
	return nil
}

// Close implements [net.Conn].
func (c *Conn) Close() error {
	_ = c.CloseWrite()
	c.link.Update(func() { c.link.Flows[c.side].Closed = true })
	return nil
}

// LocalAddr implements [net.Conn].
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements [net.Conn].
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements [net.Conn].
func (c *Conn) SetDeadline(t time.Time) error {
	c.link.Update(func() { c.readBy, c.writeBy = t, t })
	return nil
}

// SetReadDeadline implements [net.Conn].
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.link.Update(func() { c.readBy = t })
	return nil
}

// SetWriteDeadline implements [net.Conn].
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.link.Update(func() { c.writeBy = t })
	return nil
}
