package cluster

import (
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestWaitingRequestsDoNotMoveToAnOlderVersion(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		ca := fakeapi.NewCA(t)
		older := fakeapi.New(t, fakeapi.Options{CA: ca, Version: "v1.33.4"})
		newer := fakeapi.New(t, fakeapi.Options{CA: ca, Version: "v1.34.3"})
		c := run(t, []*fakeapi.Server{older, newer})
		c.await("both versions are in the pool", func() bool { return c.pool.OnlyOlderBeside(newer.Addr) })
		c.awaitState(newer.Addr, "READY")

		c.openWork.OnUnresponsive(newer.Addr)
		c.openWork.OnUnresponsive(older.Addr)
		c.awaitCall("abandon " + older.Addr)
		c.mu.Lock()
		defer c.mu.Unlock()
		if slices.Contains(c.called, "abandon "+newer.Addr) {
			t.Error("the requests to the newer server were moved")
		}
	})
}
