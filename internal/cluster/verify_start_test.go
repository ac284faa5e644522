package cluster

import (
	"testing"

	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestACachedAddressOfAnotherClusterDoesNotStopTheStart(t *testing.T) {
	for uid, want := range map[string]string{"one": "READY", "other": "MISCONFIGURED"} {
		testnet.Run(t, uid, func(t *testing.T) {
			ca := fakeapi.NewCA(t)
			named := []*fakeapi.Server{
				fakeapi.New(t, fakeapi.Options{CA: ca, UID: "one"}), fakeapi.New(t, fakeapi.Options{CA: ca, UID: "one"}),
			}
			cached := fakeapi.New(t, fakeapi.Options{CA: ca, UID: uid})
			directory := t.TempDir()
			caching := func(o *Options) { o.Directory = directory }
			earlier := buildWithServers(t, named, discovering, caching)
			earlier.cache.Save(earlier.kubeconfig.Endpoint(), discovery.ServerList{Addresses: []string{cached.Addr}})

			c := buildWithServers(t, named, discovering, caching)
			c.await("a check within startIdentityTimeout", func() bool {
				if err := c.CheckIdentity(t.Context()); err != nil {
					t.Fatal(err)
				}
				return want != "READY" || c.member(cached.Addr).verified()
			})
			if want != "READY" && c.member(cached.Addr).verified() {
				t.Error("the address of another cluster is verified")
			}
			ctx := c.tasks.start(t.Context())
			c.tasks.all.Go(func() { c.group.Run(ctx) })
			c.awaitState(cached.Addr, want)
		})
	}
}
