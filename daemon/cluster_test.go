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
	d := testdaemon.NewDaemon(t, testdaemon.Configuration([]*fakeapi.Server{mine, other}))
	err := d.Start(t.Context())
	if err == nil || !strings.Contains(err.Error(), `cluster "test": servers`) || !strings.Contains(err.Error(), mine.Addr) || !strings.Contains(err.Error(), other.Addr) {
		t.Errorf("start: %v, want an error that names the cluster and both servers", err)
	}
}
