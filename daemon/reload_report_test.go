package daemon_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/port"
	"github.com/kuberelay/kuberelay/internal/testing/relay"
)

func TestAReloadReportsNewKeysAndCertificates(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a := s.host("a")
	reload := func(want ...string) {
		t.Helper()
		for i, path := range want {
			want[i] = "file " + path + " has new content"
		}
		slices.Sort(want)
		if got, err := a.Daemon.Reload(t.Context()); err != nil || !slices.Equal(got, want) {
			t.Errorf("changed: %q, %v; want %q", got, err, want)
		}
	}
	reload()
	files, renewed, key := a.config.Listeners[0].TLS, s.certificate(s.ca), a.config.Gossip.SecretKeyFiles[0]
	for to, from := range map[string]string{files.CertFile: renewed.CertFile, files.KeyFile: renewed.KeyFile, key: s.file(strings.Repeat("A", 43) + "=")} {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	reload(files.CertFile, files.KeyFile, key)
	reload()
}

func TestAKubeconfigThatLeadsToItsOwnListenerIsWarnedOf(t *testing.T) {
	t.Parallel()
	const warning = "leads to kuberelay's own listener"
	address := port.Reserve(t)
	if r := relay.Start(t, relay.Servers(t, 1)); r.Logs.FilterMessageSnippet(warning).Len() != 0 {
		t.Error("a warning without a loop")
	}
	r := relay.Start(t, nil, func(cfg *config.Configuration) {
		*cfg = *relay.Configuration(relay.Servers(t, 1))
		cfg.Listeners[0].Address = address
		// The listener speaks no TLS, so no probe goes round.
		cfg.Clusters[0].Connection.Load = func() (*rest.Config, error) { return &rest.Config{Host: "https://" + address}, nil }
	})
	if n := r.Logs.FilterMessageSnippet(warning).Len(); n != 1 {
		t.Errorf("%d warnings, want 1", n)
	}
}
