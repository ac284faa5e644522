package duplex

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// layered is a connection like a TLS one, whose socket is below it.
type layered struct{ net.Conn }

func (l layered) NetConn() net.Conn { return l.Conn }

func TestAPeerThatStillSendsGetsEveryByte(t *testing.T) {
	much := make([]byte, 64<<20)
	for name, end := range map[string]func(net.Conn){
		"Linger":        Linger,
		"awaitDelivery": func(c net.Conn) { go func() { awaitDelivery(c); c.Close() }() },
	} {
		peer, c := pair(t)
		var written int
		for written == 0 { // on a busy machine, the time may be over before the write begins
			check(t, c.SetWriteDeadline(time.Now().Add(200*time.Millisecond)))
			n, err := c.Write(much)
			if written = n; !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatalf("%s: %v after %d bytes, want a full socket", name, err, n)
			}
		}
		if Unsent(layered{c}) == 0 {
			t.Fatalf("%s: none of %d bytes wait in the socket", name, written)
		}
		end(layered{c})
		_, err := peer.Write([]byte("ping"))
		check(t, err)
		if n, err := io.Copy(io.Discard, peer); n != int64(written) {
			t.Errorf("%s: got %d of %d bytes, then %v", name, n, written, err)
		}
	}
}

func TestAPanicClosesALingeringConnection(t *testing.T) {
	plant.At(t, "end of a connection")
	peer, c := net.Pipe()
	Linger(halfClosing{c})
	if _, err := peer.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("%v, want the end", err)
	}
}

type halfClosing struct{ net.Conn }

func (halfClosing) CloseWrite() error { return nil }

func TestAPeerThatHasStoppedIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peer, c := net.Pipe()
		began := time.Now()
		Linger(halfClosing{c})
		if _, err := peer.Read(make([]byte, 1)); err != io.EOF || time.Since(began) != LingerTimeout {
			t.Errorf("%v after %v, want the end after %v", err, time.Since(began), LingerTimeout)
		}
	})
}
