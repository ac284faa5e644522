package daemon_test

import (
	"os"
	"slices"
	"strings"
	"testing"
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
