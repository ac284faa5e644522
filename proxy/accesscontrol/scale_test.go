//go:build slow && !race

// The race detector would enlarge the stacks.

package accesscontrol_test

import (
	"runtime"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

func stackInUse() int {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.StackInuse)
}

func TestHTTP2IdleWatchKeepsASmallStack(t *testing.T) {
	const connections, watchesEach, most = 3, 200, 6 << 10
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clusters[0].Streams.Share = stream.ShareOn // so that the fake API server's stacks do not count
	})
	r.Servers[0].Watch(testdaemon.Pods, fakeapi.Text(200, "fine"))
	connect := func() {
		c := overHTTP2(r)
		for range watchesEach {
			openStream(t, c, fieldsOf(testdaemon.BobToken, podsWatched+"&resourceVersion=100")...)
		}
	}
	connect()
	runtime.GC() // frees the stacks of earlier tests
	before := stackInUse()
	for range connections {
		connect()
	}
	each := (stackInUse() - before) / (connections * watchesEach)
	if t.Logf("a watch keeps %d bytes of stack", each); each > most {
		t.Errorf("want at most %d", most)
	}
}
