package duplex

import (
	"errors"
	"io"
	"net"
	"os"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/rawio"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// A closed socket responds to further bytes with a reset. That reset discards what the socket has not sent
// yet, and on some systems also what the peer has not read yet.

const (
	// LingerTimeout is how long to wait for a peer that acknowledges no further bytes.
	LingerTimeout = 5 * time.Minute
	// lingerPoll is how often the peer's progress is checked.
	lingerPoll = time.Second
)

var lingerGuard = guard.At("end of a connection")

// Linger closes a connection without losing what was written to it. It tells the peer that nothing
// more will come, and discards what the peer sends until the peer closes the connection or exceeds
// [LingerTimeout]. Linger returns at once, and owns the connection from then on.
func Linger(c net.Conn) {
	lingerGuard.Go(func() {
		halfClosed := false
		for layer := range rawio.Layers(c) { // TLS ends only its own layer
			halfClosed = closeWrite(layer) || halfClosed
		}
		if halfClosed {
			discardWhile(c, func(int) bool { return true })
		}
	}, func() { c.Close() })
}

// awaitDelivery discards what the peer sends until its TCP stack has acknowledged all written bytes.
func awaitDelivery(c net.Conn) { discardWhile(c, func(unsent int) bool { return unsent > 0 }) }

// discardWhile reads until the connection ends, the peer exceeds [LingerTimeout], or more is false.
func discardWhile(c net.Conn, more func(unsent int) bool) {
	unsent := Unsent(c)
	progress := time.Now()
	for more(unsent) && time.Since(progress) < LingerTimeout {
		_ = c.SetReadDeadline(time.Now().Add(lingerPoll)) // the read fails too
		if _, err := io.Copy(io.Discard, c); !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
		if n := Unsent(c); n != unsent {
			unsent = n
			progress = time.Now()
		}
	}
}
