package gossip

import (
	"net"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// memberlist logs on goroutines of its own.
func TestPanicInTheLogLosesALine(t *testing.T) {
	testenv.NeedAddress(t, "127.77.0.1")
	n := start(t, onSockets)
	planted := plant.At(t, "gossip log")
	c, err := net.Dial("tcp", n.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Write([]byte("GET / HTTP/1.0\r\n\r\n")); err != nil { // which memberlist logs
		t.Error(err)
	}
	planted.Await()
	peer := start(t, onSockets, peersOf(n))
	within(t, 10*time.Second, "the peer", func() bool { return peer.totals().alive == 1 })
}

func TestNodeJoinsItsMeshAfterPanics(t *testing.T) {
	simulate(t, func(t *testing.T) {
		peer, other := start(t), start(t)
		planted := plant.Twice(t, "gossip opening")
		n := troubled(t, "address already in use", at(other.Addr().String()), peersOf(peer))
		planted.Await()
		if err := other.Stop(); err != nil {
			t.Fatal(err)
		}
		n.recovers()
	})
}
