package configdiff

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
)

func TestEachFileWithNewContentIsNamed(t *testing.T) {
	var paths []string
	dir := t.TempDir()
	write := func(path, content string) {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	file := func(name string) string {
		path := filepath.Join(dir, name)
		write(path, "old")
		paths = append(paths, path)
		return path
	}
	cfg := &config.Configuration{
		Listeners:   []config.Listener{{TLS: &config.ListenerTLS{CertFile: file("crt"), KeyFile: file("key"), ClientCAFile: file("ca"), ClientCRLFile: file("crl")}}},
		Clusters:    []config.Cluster{{Kubeconfig: auth.KubeconfigRef{Path: file("kubeconfig")}}},
		Credentials: []auth.CredentialConfig{{TokenFile: file("token")}, {ClientCertificate: &auth.CertificateFiles{CertFile: file("client.crt"), KeyFile: file("client.key")}}},
		Clients:     []config.Client{{Match: []identify.Match{{OIDC: &identify.OIDCMatch{Issuer: "https://issuer.test", CAFile: file("issuer")}}}}},
	}
	cfg.Gossip.SecretKeyFiles, cfg.Gossip.Relay.CertFile = []string{file("gossip")}, file("relay")
	if changes := ReadFiles(cfg).Since(nil); changes != nil {
		t.Errorf("files that were not named before: %q", changes)
	}
	for _, path := range paths {
		before := ReadFiles(cfg)
		write(path, "new")
		if got, want := ReadFiles(cfg).Since(before), []string{"file " + path + " has new content"}; !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
