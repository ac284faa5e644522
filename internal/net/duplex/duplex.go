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
	// HalfOpenTimeout is how long one direction may be silent after the other has ended.
	HalfOpenTimeout = 30 * time.Second
	// recordSize is that of the largest TLS record's content.
	recordSize = 16 << 10
)

// Side is one of two joined connections.
type Side struct {
	Conn net.Conn
	// Passed is told of the bytes that were read from Conn and written to the other side.
	Passed func(n int)
	// Arrived, unless nil, is told of such bytes before they are written. The other side may answer
	// them before Passed is called, so only this call shows which side has spoken last.
	Arrived func()
}

var copying = guard.At("relayed bytes")

// Join copies in both directions until both have ended, one fails, or ctx ends. The end of one
// direction is passed on as a half-close, and a failure as a reset: a part must not look like the
// whole. Both connections are closed when Join returns.
func Join(ctx context.Context, a, b Side) {
	closeBoth := func() {
		a.Conn.Close()
		b.Conn.Close()
	}
	defer closeBoth()
	defer copying.OnDone(ctx, closeBoth)()
	var halfOpen atomic.Bool
	var wholeAtA, wholeAtB atomic.Bool // a reset would drop what that side has yet to receive
	direction := func(from, to Side, whole, wholeBack *atomic.Bool) {
		copying.Do(func() { whole.Store(pass(from, to.Conn, &halfOpen)) })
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
	copying.Join(&other, func() { direction(b, a, &wholeAtA, &wholeAtB) }, func() {
		if !halfOpen.Load() { // a panic
			closeBoth()
		}
	})
	direction(a, b, &wholeAtB, &wholeAtA)
	other.Wait()
}

// ResetOnClose has the other end of a TCP connection see an error once c is closed.
func ResetOnClose(c net.Conn) {
	if tcp, ok := c.(interface{ SetLinger(sec int) error }); ok {
		_ = tcp.SetLinger(0) // fails for a closed connection
	}
}

// A mover waits for bytes, and passes some on.
type mover func() (n int, err error)

// pass copies one direction, and reports whether it has ended in order.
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
			limitSilence(from.Conn, to)
		}
		n, err := move()
		if n > 0 {
			from.Passed(n)
		}
		if err != nil {
			halfOpen.Store(true)
			limitSilence(to, from.Conn)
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

// limitSilence sets the deadlines of a direction. They fail for a closed connection, as does
// what they bound.
func limitSilence(from, to net.Conn) {
	deadline := time.Now().Add(HalfOpenTimeout)
	_ = from.SetReadDeadline(deadline)
	_ = to.SetWriteDeadline(deadline)
}

func closeWrite(c net.Conn) bool {
	half, ok := c.(interface{ CloseWrite() error })
	return ok && half.CloseWrite() == nil
}
