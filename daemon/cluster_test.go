package daemon_test

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestServersOfTwoClustersAreRefusedAtStart names another cluster's server.
func TestServersOfTwoClustersAreRefusedAtStart(t *testing.T) {
	t.Parallel()
	ca := fakeapi.NewCA(t)
	mine := fakeapi.New(t, fakeapi.Options{CA: ca, UID: "mine"})
	other := fakeapi.New(t, fakeapi.Options{CA: ca, UID: "other"})
	// A start waits two seconds for the servers' answers, and then leaves the check to the
	// probes. On a busy machine the answers can be later.
	var err error
	for try := 0; err == nil && try < 5; try++ {
		d := testdaemon.NewDaemon(t, testdaemon.Configuration([]*fakeapi.Server{mine, other}))
		err = d.Start(t.Context())
		testdaemon.Stop(t, d)
	}
	if err == nil || !strings.Contains(err.Error(), `cluster "test": servers`) || !strings.Contains(err.Error(), mine.Addr) || !strings.Contains(err.Error(), other.Addr) {
		t.Errorf("start: %v, want an error that names the cluster and both servers", err)
	}
}
