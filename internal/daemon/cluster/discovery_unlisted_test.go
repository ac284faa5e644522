package cluster

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestWhichUnlistedServersAreRetained(t *testing.T) {
	// Each word is a lookup with a letter for each address, or a time that passes. x has never worked.
	for name, c := range map[string]struct{ lookups, want string }{
		"two crash":                             {"abc a", "bc"},
		"one returns":                           {"abc a ab", "c"},
		"one has never worked":                  {"abx a", "b"},
		"almost a day passes":                   {"abc ab 23h ab", "c"},
		"a day passes":                          {"abc ab 24h ab", ""},
		"a replacement comes later":             {"abc ab 5h abd", ""},
		"a replacement came earlier":            {"abc abcd 59m abd", ""},
		"an address came too early":             {"abc abcd 61m abd", "c"},
		"an address replaces only one":          {"abc abcd ad", "c"},
		"an address does not replace itself":    {"abc abcd abc", "d"},
		"a known address replaces nothing":      {"abc ab 24h ab a ac", "b"},
		"a replaced address is new again":       {"abc abd ad acd", ""},
		"each node gets the last one's address": {"abc abcd bcd abcd acd abcd abd", ""},
		"a crash follows such an upgrade":       {"abc abcd bcd abcd acd ad", "c"},
		"a crash follows a restart":             {"abc ab abc ac", "b"},
		"the number is bounded":                 {"abcdefghijklmnopqrs a", "defghijklmnopqrs"},
	} {
		var history listHistory
		var list serverList
		now := time.Now()
		for word := range strings.FieldsSeq(c.lookups) {
			if d, err := time.ParseDuration(word); err == nil {
				now = now.Add(d)
				continue
			}
			listed := strings.Split(word, "")
			unlisted := history.advance(list, listed, func(id string) bool { return id != "x" }, now)
			list = serverList{addresses: listed, unlisted: unlisted}
		}
		if got := strings.Join(addressesOf(list.unlisted), ""); got != c.want {
			t.Errorf("%s: retained %q, want %q", name, got, c.want)
		}
	}
}

// withCrashedServer returns a cluster of two servers, whose second has crashed and is no longer listed.
func withCrashedServer(t *testing.T) (*cluster, []*fakeapi.Server) {
	all, directory := servers(t, 2), t.TempDir()
	c := buildWithServers(t, all[:1], discovers, func(o *Options) { o.Directory = directory })
	ctx := c.tasks.start(t.Context())
	c.tasks.all.Go(func() { c.group.Run(ctx) })
	lookup := func(addresses ...string) {
		all[0].SetEndpoints(addresses...)
		if err := c.discovery.lookup(ctx); err != nil {
			t.Fatal(err)
		}
	}
	lookup(all[0].Addr, all[1].Addr)
	c.awaitState(all[1].Addr, "READY")
	all[1].Down()
	c.ProbeNow("")
	c.awaitState(all[1].Addr, "DOWN")
	lookup(all[0].Addr)
	return c, all
}

func TestACrashedServerStaysInTheStatusUntilItIsDrained(t *testing.T) {
	c, all := withCrashedServer(t)
	s := c.readStatus()
	if len(s.Upstreams) != 2 || !s.Upstreams[1].Unlisted || !strings.Contains(s.Failover, "1 of 2 API servers is usable") {
		t.Errorf("the status is %+v", s)
	}
	if hint := c.failoverHint(); hint != "" {
		t.Errorf("a 503 would say %q", hint)
	}
	cached := func() []string { return ReadCache(c.cache.directory, c.kubeconfig.Endpoint()).Unlisted }
	if !slices.Equal(cached(), []string{all[1].Addr}) {
		t.Errorf("the next process would retain %v", cached())
	}
	if c.SetDrained([]string{all[1].Addr}); len(c.IDs()) != 1 || len(cached()) != 0 {
		t.Errorf("after the drain, the upstreams are %v, and the cache retains %v", c.IDs(), cached())
	}
}

func TestAnUnlistedAddressTakesOverOnlyForItsCluster(t *testing.T) {
	const identity = "GET /api/v1/namespaces/kube-system"
	for name, response := range map[string]http.Handler{
		"the server":          nil,
		"another cluster":     fakeapi.Text(http.StatusOK, `{"kind":"Namespace","metadata":{"name":"kube-system","uid":"other"}}`),
		"one with other keys": fakeapi.Status(http.StatusUnauthorized, "Unauthorized", "", 0),
		"a web server":        fakeapi.Text(http.StatusOK, "<html>"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, all := withCrashedServer(t)
			id := all[1].Addr
			if response != nil {
				all[1].Handle(identity, response)
			}
			all[1].Up()
			all[0].Down()
			probes := c.member(id).probes.Load()
			c.await("further probes", func() bool { c.ProbeNow(""); return c.member(id).probes.Load() > probes+3 })
			c.awaitState(all[0].Addr, "DOWN")
			conn, _, err := c.Passthrough().Dial(t.Context(), id)
			if err == nil {
				conn.Close()
			}
			if want := response == nil; (err == nil) != want || (c.Ready() == nil) != want {
				t.Errorf("a passthrough connection: %v; requests: %v", err, c.Ready())
			}
		})
	}
}
