// Package duplex passes bytes between two connections, in both directions. Between two sockets on
// Linux, an idle direction holds no buffer, and bulk data stays in the kernel.
package duplex

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// HalfOpenTimeout is how long one direction may be idle after the other has ended.
	HalfOpenTimeout = 30 * time.Second
	// recordSize is the maximum payload of a TLS record.
	recordSize = 16 << 10
)

// Side is one of two joined connections.
type Side struct {
	Conn net.Conn
	// Passed is called after n bytes from Conn were written to the other side.
	Passed func(n int)
	// Arrived, unless nil, is called after bytes are read from Conn, before they are written. The other side
	// may respond to them before Passed is called, so only this call shows which side has sent last.
	Arrived func()
}

var copyGuard = guard.At("relayed bytes")

// Join copies in both directions until both have ended, one fails, or ctx ends. The end of one direction is
// passed on as a half-close, and a failure as a reset: truncated data must not look complete. Both
// connections are closed when Join returns.
func Join(ctx context.Context, a, b Side) {
	closeBoth := func() {
		a.Conn.Close()
		b.Conn.Close()
	}
	defer closeBoth()
	defer copyGuard.OnDone(ctx, closeBoth)()
	var halfOpen atomic.Bool
	// Set once a side was sent all data up to EOF. It must not be reset then, which would drop data in transit.
	var wholeAtA, wholeAtB atomic.Bool
	direction := func(from, to Side, whole, wholeBack *atomic.Bool) {
		copyGuard.Do(func() { whole.Store(pass(from, to.Conn, &halfOpen)) })
		if whole.Load() && closeWrite(to.Conn) {
			return
		}
		if wholeBack.Load() {
			awaitDelivery(from.Conn)
		}
		if ctx.Err() == nil && !wholeAtA.Load() {
			ResetOnClose(a.Conn)
		}
		if ctx.Err() == nil && !wholeAtB.Load() {
			ResetOnClose(b.Conn)
		}
		closeBoth()
	}
	var other sync.WaitGroup
	copyGuard.GoIn(&other, func() { direction(b, a, &wholeAtA, &wholeAtB) }, func() {
		if !halfOpen.Load() { // a panic
			closeBoth()
		}
	})
	direction(a, b, &wholeAtB, &wholeAtA)
	other.Wait()
}

// ResetOnClose makes Close send a TCP reset, so that the peer sees an error instead of EOF.
func ResetOnClose(c net.Conn) {
	if tcp, ok := c.(interface{ SetLinger(sec int) error }); ok {
		_ = tcp.SetLinger(0) // fails for a closed connection
	}
}

// A mover waits for data, and copies one piece of it.
type mover func() (n int, err error)

// pass copies one direction, and reports whether it has ended cleanly.
func pass(from Side, to net.Conn, halfOpen *atomic.Bool) bool {
	if from.Arrived == nil {
		from.Arrived = func() {}
	}
	move := betweenSockets(from.Conn, to, from.Arrived)
	if move == nil {
		move = buffered(from.Conn, to, from.Arrived)
	}
	for {
		if halfOpen.Load() {
			setHalfOpenDeadlines(from.Conn, to)
		}
		n, err := move()
		if n > 0 {
			from.Passed(n)
		}
		if err != nil {
			halfOpen.Store(true)
			setHalfOpenDeadlines(to, from.Conn)
			return errors.Is(err, io.EOF)
		}
	}
}

func buffered(from, to net.Conn, arrived func()) mover {
	buffer := make([]byte, recordSize)
	return func() (int, error) {
		n, err := from.Read(buffer)
		if n > 0 {
			arrived()
			if written, err := to.Write(buffer[:n]); err != nil {
				return written, err
			}
		}
		return n, err
	}
}

// setHalfOpenDeadlines applies [HalfOpenTimeout] to one direction. Errors are ignored: they mean that a
// connection is closed, which the next read or write reports.
func setHalfOpenDeadlines(from, to net.Conn) {
	deadline := time.Now().Add(HalfOpenTimeout)
	_ = from.SetReadDeadline(deadline)
	_ = to.SetWriteDeadline(deadline)
}

func closeWrite(c net.Conn) bool {
	half, ok := c.(interface{ CloseWrite() error })
	return ok && half.CloseWrite() == nil
}
