package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestCheckSaysThatPEMWasPastedWithOtherWhiteSpace(t *testing.T) {
	dir := t.TempDir()
	certFile, keyFile, err := pki.NewAuthority("kuberelay", pki.Server("localhost")).Write(dir, "tls")
	if err != nil {
		t.Fatal(err)
	}
	originals := map[string]string{
		"listener.crt": certFile, "listener.key": keyFile, "clients.crt": certFile, "issuer.crt": certFile,
		"cluster.crt": certFile, "user.crt": certFile, "user.key": keyFile,
	}
	inDir := strings.NewReplacer("DIR/", dir+string(filepath.Separator)).Replace
	write(t, inDir("DIR/kubeconfig"), `clusters: [{name: a, cluster: {server: "https://prod.test", certificate-authority: cluster.crt}}]
users: [{name: a, user: {client-certificate: user.crt, client-key: user.key}}]
contexts: [{name: a, context: {cluster: a, user: a}}]
current-context: a`)
	write(t, inDir("DIR/config.yaml"), inDir(`apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: DIR/kubeconfig}}]
clients: [{name: alice, match: [{oidc: {issuer: "https://id.test", audience: k, claims: {sub: a}, caFile: DIR/issuer.crt}}]}]
listeners: [{name: l, address: "127.0.0.1:0", mode: shared, identify: [certificate, oidc], cluster: prod,
  tls: {certFile: DIR/listener.crt, keyFile: DIR/listener.key, clientCAFile: DIR/clients.crt}}]
`))
	for pasted := range originals {
		for name, original := range originals {
			text, err := os.ReadFile(original)
			if err != nil {
				t.Fatal(err)
			}
			content := string(text)
			if name == pasted {
				content = strings.ReplaceAll(content, "\n", " ")
			}
			write(t, filepath.Join(dir, name), content)
		}
		r := run(t, "kuberelay", "check", inDir("--config=DIR/config.yaml"))
		if r.code != 1 || strings.Count(r.stdout, "has other white space") != 1 {
			t.Errorf("%s: %+v", pasted, r)
		}
	}
}
