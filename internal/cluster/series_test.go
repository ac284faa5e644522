package cluster

import (
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestTheClusterThatStartedLastOwnsTheCounters(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		metrics := admin.NewMetrics(admin.Build{})
		var owners SeriesOwners
		share := func(o *Options) {
			o.Metrics = metrics
			o.Series = &owners
		}
		wantOnly := func(when, id string) {
			t.Helper()
			for _, s := range all {
				if counted := metrics.Upstream("test", s.Addr) != nil; counted != (s.Addr == id) {
					t.Errorf("%s, %s has counters: %t", when, s.Addr, counted)
				}
			}
		}
		old := run(t, all[:1], share)
		next := build(t, func() (*rest.Config, error) {
			return &rest.Config{Host: all[1].URL, CAData: all[1].CAPEM}, nil
		}, share)
		wantOnly("before the successor starts", all[0].Addr)

		next.Start(t.Context())
		if err := old.members.refresh(); err != nil {
			t.Fatal(err)
		}
		wantOnly("after a refresh of the replaced cluster", all[1].Addr)
		old.DeleteSeries()
		wantOnly("after the end of the replaced cluster", all[1].Addr)
		next.DeleteSeries()
		wantOnly("after the end of both", "")
	})
}
