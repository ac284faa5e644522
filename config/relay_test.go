package config

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestRelayThatCheckRefuses(t *testing.T) {
	ca := fakeapi.NewCA(t)
	issue := func(edit func(*x509.Certificate)) func(*gossip.RelayConfig) {
		return func(r *gossip.RelayConfig) { r.CertFile, r.KeyFile, r.CAFile = ca.RelayFiles(t, "a", edit) }
	}
	chmod := func(path string) {
		if err := os.Chmod(path, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	lines := map[string]int{"bindAddress": 6, "certFile": 7, "keyFile": 8, "caFile": 9}
	for name, tc := range map[string]struct {
		edit          func(*gossip.RelayConfig)
		field, advice string
	}{
		"all is well":        {func(*gossip.RelayConfig) {}, "", ""},
		"no CA":              {func(r *gossip.RelayConfig) { r.CAFile = "" }, "caFile", "want the CA"},
		"no certificate":     {func(r *gossip.RelayConfig) { r.CertFile = "" }, "certFile", "want this host's"},
		"no key":             {func(r *gossip.RelayConfig) { r.KeyFile = "" }, "keyFile", "want the key"},
		"a relative path":    {func(r *gossip.RelayConfig) { r.CAFile = "ca.crt" }, "caFile", "absolute"},
		"a readable key":     {func(r *gossip.RelayConfig) { chmod(r.KeyFile) }, "keyFile", "chmod"},
		"a writable CA":      {func(r *gossip.RelayConfig) { chmod(r.CAFile) }, "caFile", "chmod"},
		"the port of gossip": {func(r *gossip.RelayConfig) { r.BindAddress = ":7946" }, "bindAddress", "choose another, such as 7947"},
		"another CA":         {func(r *gossip.RelayConfig) { _, _, r.CAFile = fakeapi.NewCA(t).RelayFiles(t, "a") }, "certFile", "have that CA sign it"},
		"no client use":      {issue(func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] }), "certFile", "serverAuth,clientAuth"},
		"no server use":      {issue(func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[1:] }), "certFile", "serverAuth,clientAuth"},
		"no relay's name":    {issue(func(c *x509.Certificate) { c.URIs = nil }), "certFile", "URI:kuberelay:relay:a"},
		"it has expired": {issue(func(c *x509.Certificate) {
			c.NotBefore, c.NotAfter = time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour)
		}), "certFile", "renew it"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, r := t.TempDir(), gossip.RelayConfig{BindAddress: "127.0.0.1:7947"}
			r.CertFile, r.KeyFile, r.CAFile = ca.RelayFiles(t, "a")
			tc.edit(&r)
			file := filepath.Join(dir, "config.yaml")
			write(t, dir+"/key", gossip.NewKey())
			write(t, dir+"/kubeconfig", kubeconfigYAML)
			write(t, file, fmt.Sprintf(`gossip:
  bindAddress: 127.0.0.1
  nodeName: a
  secretKeyFiles: [%[1]s/key]
  relay:
    bindAddress: %[2]q
    certFile: %[3]q
    keyFile: %[4]q
    caFile: %[5]q
apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: %[1]s/kubeconfig}}]
listeners: [{name: l, address: "127.0.0.1:8001", mode: single, cluster: prod}]
`, dir, r.BindAddress, r.CertFile, r.KeyFile, r.CAFile))
			_, err := Check(file)
			if tc.field == "" {
				if err != nil {
					t.Error(err)
				}
				return
			}
			for _, want := range []string{fmt.Sprintf("config.yaml:%d:", lines[tc.field]), "gossip.relay." + tc.field, tc.advice} {
				if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
					t.Errorf("%v\nwant one line with %q", err, want)
				}
			}
		})
	}
}
