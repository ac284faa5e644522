//go:build slow

package forward_test

import (
	"bytes"
	"sync"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestTunnelsCarryEveryByte sends more through many tunnels at once than any
// buffer on the way holds, some of it before the 101 is back.
// This test needs real sockets, which are spliced.
func TestTunnelsCarryEveryByte(t *testing.T) {
	r := testdaemon.Start(t, testdaemon.Servers(t, 2))
	const greeting = "sent together with the head"
	r.Handle("GET /api/v1/namespaces/x/pods/p/portforward", fakeapi.Upgrade(greeting))
	sent := bytes.Repeat([]byte("bytes of a tunnel "), 20_000)
	var tunnels sync.WaitGroup
	for range 8 {
		tunnels.Go(func() {
			for range 8 {
				if err := testdaemon.EchoThroughTunnel(r, "/api/v1/namespaces/x/pods/p/portforward", greeting,
					sent); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	tunnels.Wait()
	if n := r.Received("GET /api/v1/namespaces/x/pods/p/portforward"); n != 64 {
		t.Errorf("%d upgrades reached the servers, want 64", n)
	}
}
