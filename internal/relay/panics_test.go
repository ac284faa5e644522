package relay

import (
	"io"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestPanicEndsOneConnection(t *testing.T) {
	for _, where := range []string{"relayed connection", "relayed bytes"} {
		t.Run(where, func(t *testing.T) {
			caller, peer, _ := pair(t)
			planted := plant.At(t, where)
			if c, err := caller.Dial(t.Context(), peer.peer, "prod", "a:6443"); err == nil {
				if got, _ := io.ReadAll(c); len(got) > 0 {
					t.Errorf("the connection gave %q", got)
				}
				c.Close()
			}
			planted.Await()
			peer.await("its room is free", func() bool { return peer.handshakes.len() == 0 && peer.Idle() && len(peer.accepted()) == 0 })
			caller.open(peer)
		})
	}
}
