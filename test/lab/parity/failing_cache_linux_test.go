package parity

import "testing"

// TestCacheWithoutKey covers the lists that depend on the watch cache of a server that lacks an encryption key.
// Their errors only steer: one takes 3 s, and the other is a 429. The cache is stale only for a while after the
// rotation, so each case has its own cluster. Watches keep failing during that time: see docs/compare.md.
func TestCacheWithoutKey(t *testing.T) {
	for _, f := range []failingCase{
		{name: "a list while the cache is stale", run: readSecret("?"), cause: noKey, firstMayFail: true},
		{name: "a list from the failed cache", run: readSecret("?resourceVersion=0&"), cause: noKey, firstMayFail: true},
	} {
		t.Run(f.name, func(t *testing.T) {
			c := startFailingCluster(t)
			c.awaitFault(t, f)
			f.verify(t, c.repeat(t, f.run, c.startKuberelay(t)))
		})
	}
}
