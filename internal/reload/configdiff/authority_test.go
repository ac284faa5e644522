package configdiff

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestAuthoritiesAreComparedByTheirCertificates(t *testing.T) {
	hash := func(host *config.Host, parts ...[]byte) string {
		c := &config.Configuration{Host: host}
		c.Gossip.Relay.CAFile = filepath.Join(t.TempDir(), "authority.crt")
		if err := os.WriteFile(c.Gossip.Relay.CAFile, slices.Concat(parts...), 0o600); err != nil {
			t.Fatal(err)
		}
		return WithAuthority(map[string]string{}, c)[caSection]
	}
	host, a, b := new(config.Host), pki.NewAuthority("a").PEM, pki.NewAuthority("b").PEM
	if hash(host, a, b) != hash(host, b, []byte("# a comment\n"), a) || hash(host, a, b) == hash(host, a) || hash(nil, a) != "" {
		t.Error("want the same hash only for the same certificates, and none without a hostFile")
	}
}
