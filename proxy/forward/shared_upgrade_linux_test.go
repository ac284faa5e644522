package forward_test

import (
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// After kuberelay refuses an upgrade, further bytes must not be read as a request with the
// connection's identity.
// This test needs a real socket, for the peer credentials.
func TestSharedRefusedUpgradeEndsTheConnection(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		testdaemon.ClientOf(cfg, "local").Grants[0].Policy = "read-only"
	})
	second := testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\n" + testdaemon.MarkHeader + ": second")
	w := r.Connect("sock")
	w.Send(testdaemon.Lines("GET "+testdaemon.PodExec+" HTTP/1.1\nHost: x"+testdaemon.WebSocket) + second)
	if got := w.Receive("GET"); got.Code != 403 {
		t.Fatal(got.Code)
	}
	r.WantConnectionEnd(w)
}
