package testnet

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Latency is the time that a packet takes inside [Test]. The clock advances only when all goroutines wait,
// so a response arrives after its sender has also updated its log, metrics and status.
const Latency = 50 * time.Microsecond

// schedule makes the packets of a network arrive one at a time, in the order in which they were sent.
type schedule struct {
	mu   sync.Mutex
	last time.Time // guarded by mu
}

// next returns the time of arrival of a packet that is sent now.
func (s *schedule) next() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = s.last.Add(time.Nanosecond)
	if due := time.Now().Add(Latency); due.After(s.last) {
		s.last = due
	}
	return s.last
}

// loopback is a [Carrier] without faults, which behaves like the loopback interface of Linux.
type loopback struct {
	link     *Link
	schedule *schedule
	transit  [2][]packet // guarded by link.mu; by the end that they lead to
}

type packet struct {
	bytes []byte
	end   error // io.EOF or syscall.ECONNRESET in place of bytes
	due   time.Time
}

// connect returns the ends of a new connection.
func connect(s *schedule, client, server net.Addr) [2]*Socket {
	carrier := &loopback{schedule: s}
	link, ends := NewLink(carrier, client, server)
	carrier.link = link
	return [2]*Socket{{Conn: ends[Client], carrier: carrier}, {Conn: ends[Server], carrier: carrier}}
}

// Carry implements [Carrier].
func (c *loopback) Carry(to int, p []byte) {
	due := c.send(to, packet{bytes: bytes.Clone(p)})
	// A writer must wait only for the reader. If it waited for the clock while it holds a mutex that another
	// goroutine wants, the clock would never advance.
	if c.link.Flows[to].Size >= c.link.Window {
		c.deliver(to, due)
		c.link.wake()
	}
}

// CarryEOF implements [Carrier].
func (c *loopback) CarryEOF(to int) { c.send(to, packet{end: io.EOF}) }

// Woken implements [Carrier].
func (*loopback) Woken() {}

// send puts a packet in transit, and returns when it arrives. link.mu is held.
func (c *loopback) send(to int, p packet) time.Time {
	due := c.schedule.next()
	p.due = due
	c.transit[to] = append(c.transit[to], p)
	time.AfterFunc(time.Until(due), func() { c.link.Update(func() { c.deliver(to, due) }) })
	return due
}

// deliver delivers the packets that are due at a time. link.mu is held.
func (c *loopback) deliver(to int, at time.Time) {
	in, out := &c.link.Flows[to], &c.link.Flows[1-to]
	for len(c.transit[to]) > 0 && !c.transit[to][0].due.After(at) {
		p := c.transit[to][0]
		c.transit[to][0] = packet{}
		c.transit[to] = c.transit[to][1:]
		switch {
		case p.end == nil && in.Closed:
			c.send(1-to, packet{end: syscall.ECONNRESET})
		case in.End == nil:
			in.Received = append(in.Received, p.bytes...)
			in.End = p.end
		}
		if errors.Is(p.end, syscall.ECONNRESET) {
			out.Broken = syscall.EPIPE
		}
	}
}

// Socket is a connection inside [Test].
type Socket struct {
	*Conn
	carrier  *loopback
	noLinger atomic.Bool
}

// SetLinger with 0 makes Close reset the connection, as [net.TCPConn.SetLinger] does.
func (s *Socket) SetLinger(seconds int) error {
	s.noLinger.Store(seconds == 0)
	return nil
}

// SourceUnchanged stands for a lookup in the kernel's routes.
func (*Socket) SourceUnchanged() bool { return true }

// Close implements [net.Conn]. Like a kernel, it resets a connection that has unread bytes.
func (s *Socket) Close() error {
	s.link.Update(func() {
		in, out := &s.link.Flows[s.side], &s.link.Flows[1-s.side]
		if !in.Closed && (s.noLinger.Load() || len(in.Received) > 0) {
			out.Broken = syscall.EPIPE
			s.carrier.send(1-s.side, packet{end: syscall.ECONNRESET})
		}
	})
	return s.Conn.Close()
}

// Reset closes a real or an in-memory TCP connection with RST.
func Reset(c net.Conn) {
	if tcp, ok := c.(interface{ SetLinger(seconds int) error }); ok {
		_ = tcp.SetLinger(0) // fails only if c is closed
	}
	_ = c.Close()
}
