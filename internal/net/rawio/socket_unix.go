//go:build unix

package rawio

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// maxTransfer bounds the bytes of one system call, during which the goroutine cannot be
// preempted.
const maxTransfer = 128 << 10

// Of returns a reader and writer that behaves as c's own methods, which remain usable. If c
// is not a *net.TCPConn, Of returns c itself.
func Of(c net.Conn) io.ReadWriter {
	if tcp, ok := c.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			return &socket{tcp, raw}
		}
	}
	return c
}

type socket struct {
	conn *net.TCPConn
	raw  syscall.RawConn
}

// transfer is the argument and the result of a read or a write. Transfers are pooled with
// their funcs, so that no read or write allocates.
type transfer struct {
	p           []byte
	n           int
	err         error
	wait        bool
	read, write func(fd uintptr) (done bool)
}

var transfers = sync.Pool{New: func() any {
	t := new(transfer)
	t.read = t.receive
	t.write = t.send
	return t
}}

func begin(p []byte, wait bool) *transfer {
	t := transfers.Get().(*transfer)
	t.p = p
	t.n = 0
	t.err = nil
	t.wait = wait
	return t
}

func (t *transfer) receive(fd uintptr) (done bool) {
	for t.err = syscall.EINTR; t.err == syscall.EINTR; {
		t.n, t.err = Recv(fd, t.p[:min(len(t.p), maxTransfer)])
	}
	return t.err != syscall.EAGAIN || !t.wait
}

func (t *transfer) send(fd uintptr) (done bool) {
	for t.err = nil; t.n < len(t.p) && (t.err == nil || t.err == syscall.EINTR); {
		var n int
		n, t.err = Send(fd, t.p[t.n:min(len(t.p), t.n+maxTransfer)])
		t.n += n
	}
	return t.err != syscall.EAGAIN
}

// end returns the result of a transfer. waited is the error of the wait for the socket.
func (s *socket) end(op string, t *transfer, waited error) (int, error) {
	n := t.n
	err := t.err
	t.p = nil
	transfers.Put(t)
	switch {
	case waited != nil:
		err = errors.Unwrap(waited) // drop RawConn's *net.OpError, which names another operation
	case err == nil, err == syscall.EAGAIN:
		return n, err
	default:
		err = os.NewSyscallError(op, err)
	}
	return n, &net.OpError{Op: op, Net: "tcp", Source: s.conn.LocalAddr(), Addr: s.conn.RemoteAddr(), Err: err}
}

func (s *socket) Read(p []byte) (int, error) { return s.read(p, true) }

// TryRead is Read, but returns [syscall.EAGAIN] instead of waiting.
func (s *socket) TryRead(p []byte) (int, error) { return s.read(p, false) }

func (s *socket) read(p []byte, wait bool) (int, error) {
	if len(p) == 0 {
		return s.conn.Read(p)
	}
	t := begin(p, wait)
	n, err := s.end("read", t, s.raw.Read(t.read))
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

func (s *socket) Write(p []byte) (int, error) {
	t := begin(p, true)
	return s.end("write", t, s.raw.Write(t.write))
}

// readable reports whether a read would not wait. The sockets of package net never block.
func readable(fd uintptr) bool {
	var first [1]byte
	_, _, err := syscall.Recvfrom(int(fd), first[:], syscall.MSG_PEEK)
	return err != syscall.EAGAIN
}
