package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// editable is a cluster of kuberelay serve that has discovered two servers behind the kubeconfig's. Only
// its health checks run.
type editable struct {
	*cluster
	servers []*fakeapi.Server
	file    string
	content atomic.Pointer[rest.Config]
	edits   int
}

func newEditable(t *testing.T, pinned bool) *editable {
	dir := t.TempDir()
	c := &editable{servers: servers(t, 3), file: filepath.Join(dir, "kubeconfig")}
	for _, s := range c.servers {
		s.SetEndpoints(c.servers[1].Addr, c.servers[2].Addr)
	}
	c.content.Store(&rest.Config{Host: c.servers[0].URL, CAData: c.servers[0].CAPEM})
	c.cluster = buildWithServers(t, c.servers[:1], discovers, func(o *Options) {
		o.Directory = dir
		o.Personal = pinned
		o.Config.Connection.Pinned = pinned
		o.Config.Connection.Files = func() []string { return []string{c.file} }
		o.Config.Connection.Load = func() (*rest.Config, error) { return c.content.Load(), nil }
	})
	ctx := c.tasks.start(t.Context())
	c.tasks.all.Go(func() { c.group.Run(ctx) })
	c.lookup()
	for _, s := range c.servers {
		c.awaitState(s.Addr, "READY")
	}
	c.awaitCachedUID()
	return c
}

func (c *editable) edit(change func(*rest.Config)) {
	before := c.identity.Load()
	next := rest.CopyConfig(c.content.Load())
	change(next)
	c.content.Store(next)
	c.edits++
	if err := os.WriteFile(c.file, []byte(strings.Repeat("#", c.edits)), 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.kubeconfig.Refresh()
	c.await("the kubeconfig is applied", func() bool { return c.members.byName.Load().identity != before })
}

func (c *editable) addCA() {
	c.edit(func(k *rest.Config) { k.CAData = slices.Concat(k.CAData, fakeapi.NewCA(c.t).PEM) })
}

func (c *editable) lookup() {
	c.await("a lookup succeeds", func() bool { return c.discovery.Lookup(c.t.Context()) == nil })
}

func (c *editable) cached() discovery.CachedServers {
	return discovery.ReadCache(c.cache.Directory, c.kubeconfig.Endpoint())
}

func (c *editable) awaitCachedUID() {
	c.await("the UID is cached", func() bool { return c.cached().UID == "fakeapi" })
}

func TestTheCacheSurvivesANewCA(t *testing.T) {
	for name, before := range map[string]func(*editable){
		"as the first change": func(*editable) {},
		"twice in a row":      (*editable).addCA,
		"after a new URL, while that server is down": func(c *editable) {
			c.edit(func(k *rest.Config) { k.Host = c.servers[1].URL })
			c.awaitCachedUID()
			c.servers[1].Down()
		},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			c := newEditable(t, false)
			before(c)
			c.addCA()
			c.lookup()
			if got := c.cached().Listed; len(got) != 2 {
				t.Errorf("the cached servers are %v, want two", got)
			}
			c.ProbeNow("")
			c.awaitCachedUID()
		})
	}
}

// The cluster may have been rebuilt, and the old UID would then keep the next process from its servers.
func TestNothingIsCachedForANewCABeforeAServerConfirmsIt(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c := newEditable(t, false)
		c.edit(func(k *rest.Config) { k.CAData = fakeapi.NewCA(t).PEM })
		c.ProbeNow("")
		c.awaitState(c.servers[0].Addr, "MISCONFIGURED")
		if got := c.cached(); got.UID != "" || len(got.Listed) != 0 {
			t.Errorf("the cache has %+v", got)
		}
	})
}

func TestWhichURLsKeepTheDiscoveredServers(t *testing.T) {
	unknown := func(c *editable) string { return fakeapi.New(c.t, fakeapi.Options{CA: c.servers[0].CA}).URL }
	for name, tc := range map[string]struct {
		url          func(*editable) string
		pinned, kept bool
	}{
		"an unknown address":             {url: unknown},
		"an address that a proxy checks": {url: unknown, pinned: true, kept: true},
		"another path":                   {url: func(c *editable) string { return c.servers[0].URL + "/other" }},
		"a final slash":                  {url: func(c *editable) string { return c.servers[0].URL + "/" }, kept: true},
		"a listed server":                {url: func(c *editable) string { return c.servers[1].URL }, kept: true},
		"a listed server that is down": {kept: true, url: func(c *editable) string {
			c.servers[1].Down()
			c.await("its verification ends", func() bool { return !c.member(c.servers[1].Addr).verified() })
			return c.servers[1].URL
		}},
		"a listed server of another cluster": {url: func(c *editable) string {
			other := fakeapi.New(c.t, fakeapi.Options{CA: c.servers[0].CA, UID: "other"})
			for _, s := range c.servers {
				s.SetEndpoints(other.Addr, c.servers[2].Addr)
			}
			c.lookup()
			c.awaitState(other.Addr, "MISCONFIGURED")
			return other.URL
		}},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			c := newEditable(t, tc.pinned)
			next := tc.url(c)
			c.edit(func(k *rest.Config) { k.Host = next })
			if kept := c.member(c.servers[2].Addr) != nil; kept != tc.kept {
				t.Errorf("the discovered server is kept: %t, want %t", kept, tc.kept)
			}
		})
	}
}
