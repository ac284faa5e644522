package daemon_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestAReloadThatAddsAnotherClustersServerWarnsOfTheNextStart(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	foreign := fakeapi.New(t, fakeapi.Options{UID: "foreign", CA: r.Servers[0].CA})
	r.Reload(func(cfg *config.Configuration) { cfg.Clusters[0].Servers = []string{foreign.URL} })
	testdaemon.AwaitStatus(t, r.Daemon, "a warning", func(s admin.Status) bool {
		return slices.ContainsFunc(s.Problems, func(p admin.Problem) bool { return strings.Contains(p.Cause, "next start") })
	})
}
