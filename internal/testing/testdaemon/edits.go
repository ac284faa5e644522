package testdaemon

import (
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// StartParity runs a daemon for comparisons with kubectl proxy: it has one fake API server, which
// answers "fine", and does not resume streams.
func StartParity(t testing.TB, edit ...func(*config.Configuration)) *Relay {
	t.Helper()
	r := Start(t, Servers(t, 1), append(edit, EndingStreams)...)
	r.Handle("*", fakeapi.Text(200, "fine"))
	return r
}

// EditListener edits the first listener of a configuration.
func EditListener(edit func(*config.Listener)) func(*config.Configuration) {
	return func(cfg *config.Configuration) { edit(&cfg.Listeners[0]) }
}

// EditRest edits the connection parameters that the kubeconfig gives.
func EditRest(edit func(*rest.Config)) func(*config.Configuration) {
	return func(cfg *config.Configuration) {
		connection := &cfg.Clusters[0].Connection
		load := connection.Load
		connection.Load = func() (*rest.Config, error) {
			c, err := load()
			if err == nil {
				edit(c)
			}
			return c, err
		}
	}
}

// QuickProbes is for tests that wait until probes have changed a server's state.
func QuickProbes(cfg *config.Configuration) {
	cfg.Clusters[0].HealthCheck.Interval = 200 * time.Millisecond
}

// RareProbes is for tests in which a request, and not a probe, must be the first to meet a fault.
func RareProbes(cfg *config.Configuration) { cfg.Clusters[0].HealthCheck.Interval = time.Hour }
