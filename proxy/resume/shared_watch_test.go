package resume_test

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestAClientDroppedFromASharedWatchGetsItsOwnWatch(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		a := testdaemon.NewAudience(testdaemon.Start(t, testdaemon.Servers(t, 1)))
		a.Join()
		a.Join()
		a.Want(1, 2)
		a.WantEvent(a.History.Happen("ADDED", strings.Repeat("long", 1<<20)))
		a.Want(2, 0)
		a.AwaitMetric(`kuberelay_stream_resumes_total{cluster="test",reason="shared",result="resumed"}`, "2")
	})
}

func TestAClientDroppedFromASharedWatchGetsAnErrorIfForbidden(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		a := testdaemon.NewAudience(testdaemon.Start(t, testdaemon.Servers(t, 1)))
		a.Join()
		a.Join()
		a.Want(1, 2)
		a.Handle("GET "+testdaemon.Pods, fakeapi.Text(http.StatusForbidden, "no"))
		a.History.Happen("UNKNOWN", "a")
		for _, events := range a.Watches {
			if got, err := fakeapi.ReadPodEvent(events); got.Type != "ERROR" {
				t.Errorf("%v, %v; want an ERROR event", got, err)
			}
			if got, err := fakeapi.ReadPodEvent(events); err != io.EOF {
				t.Errorf("%v, %v; want a clean end", got, err)
			}
		}
	})
}

func TestIdenticalWatchesShareOneAlsoAfterItsServersDeath(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		a := testdaemon.NewAudience(testdaemon.Start(t, testdaemon.Servers(t, 3), func(cfg *config.Configuration) {
			cfg.Clusters[0].Balancer.Policy = balancer.PolicyRoundRobin
		}))
		echoed := 0 // fake API servers do not send the Audit-Id back
		for i := range 50 {
			id := strconv.Itoa(i)
			if got := a.Join("Audit-Id", id, "User-Agent", id).Header.Get("Audit-Id"); got == id {
				echoed++
			} else if got != "" {
				t.Errorf("watch %s has the Audit-Id %q", id, got)
			}
		}
		if echoed == 0 {
			t.Error("no watch has an Audit-Id")
		}
		a.Want(1, 50)
		a.Servers[a.History.Serving()].Down()
		a.WantEvent(a.History.Happen("ADDED", "meanwhile"))
		a.Want(1, 50)
		a.AwaitMetric("kuberelay_shared_watches", "1")
	})
}
