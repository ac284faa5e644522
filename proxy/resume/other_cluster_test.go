package resume_test

import (
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// The pool still has the previous cluster's servers, so no check of an upstream would end the watch.
func TestAWatchIsNotResumedOnceTheKubeconfigNamesAnotherCluster(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 2)
		events := s.Watch("&resourceVersion=100")
		s.Next(events, s.History.Happen("ADDED", "a"))

		testdaemon.Owner(s.Cluster).SetOrigin("another cluster")
		s.Servers[s.History.Serving()].Down()
		s.History.Happen("ADDED", "b")
		if event, err := fakeapi.ReadPodEvent(events); err == nil {
			t.Errorf("the watch continues with %+v", event)
		}
		s.WantResumes("lost impossible")
	})
}
