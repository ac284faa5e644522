package relay

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// bufferSize is that of the largest TLS record's content.
const bufferSize = 16 << 10

var copying = guard.At("relayed bytes")

// side is one of two joined connections.
type side struct {
	net.Conn
	read prometheus.Counter // of bytes
}

// join copies in both directions until both have ended, one fails, or ctx ends. cancel ends
// ctx, and with it the caller's connection.
func join(ctx context.Context, cancel func(), caller, server side) {
	defer serving.OnDone(ctx, func() { server.Close() })()
	var halfOpen atomic.Bool
	var both sync.WaitGroup
	for _, way := range [][2]side{{caller, server}, {server, caller}} {
		from, to, ended := way[0], way[1], false
		copying.Join(&both, func() { ended = pass(from, to, &halfOpen) }, func() {
			if !ended {
				cancel()
			}
		})
	}
	both.Wait()
}

// pass copies one direction, and reports whether its end was passed on as a half-close.
func pass(from, to side, halfOpen *atomic.Bool) bool {
	buffer := make([]byte, bufferSize)
	for {
		if halfOpen.Load() {
			limitSilence(from, to)
		}
		n, err := from.Read(buffer)
		from.read.Add(float64(n))
		if n > 0 {
			if _, err := to.Write(buffer[:n]); err != nil {
				return false
			}
		}
		if err != nil {
			halfOpen.Store(true)
			limitSilence(to, from)
			return errors.Is(err, io.EOF) && closeWrite(to.Conn)
		}
	}
}

// limitSilence sets the deadlines of a direction. They fail for a closed connection, as does
// what they bound.
func limitSilence(from, to side) {
	deadline := time.Now().Add(halfOpenTimeout)
	_ = from.SetReadDeadline(deadline)
	_ = to.SetWriteDeadline(deadline)
}

func closeWrite(c net.Conn) bool {
	half, ok := c.(interface{ CloseWrite() error })
	return ok && half.CloseWrite() == nil
}
