package accesscontrol_test

import (
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

func TestSharedWatchesOfDifferentIdentitiesStayApart(t *testing.T) {
	t.Parallel()
	for share, want := range map[stream.Sharing][2]int{stream.ShareOn: {4, 8}, stream.ShareAuto: {8, 0}} {
		r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) { cfg.Clusters[0].Streams.Share = share })
		a := testdaemon.NewAudience(r.Relay)
		// The first two differ in whom they impersonate, the others in their certificates.
		for _, token := range slices.Repeat([]string{testdaemon.AliceToken, testdaemon.BobToken, testdaemon.CarolToken, testdaemon.DaveToken}, 2) {
			a.Join("Authorization", "Bearer "+token)
		}
		a.Want(want[0], want[1])
	}
}
