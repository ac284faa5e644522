package cli

import (
	"bytes"
	"encoding/base64"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestAKubeconfigHasOnlyTheCertificatesOfACAFile(t *testing.T) {
	ca := pki.NewAuthority("with its key")
	caFile := filepath.Join(t.TempDir(), "ca.pem")
	write(t, caFile, string(ca.KeyPEM)+string(ca.PEM))
	path := configured(t, "127.0.0.1:8443", "/nonexistent/cert", sock)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	write(t, path, strings.ReplaceAll(string(text), "/nonexistent/issuer", caFile))

	k, _ := kubeconfigOf(t, path, "--listener=sso", "--certificate-authority="+caFile)
	current := k.Contexts[k.CurrentContext]
	if got := k.Clusters[current.Cluster].CertificateAuthorityData; !bytes.Equal(got, ca.PEM) {
		t.Errorf("the listener's CA is %q, want only the certificate", got)
	}
	want := "--certificate-authority-data=" + base64.StdEncoding.EncodeToString(ca.PEM)
	if got := k.AuthInfos[current.AuthInfo].Exec.Args; !slices.Contains(got, want) {
		t.Errorf("the login's arguments are %q, want only the issuer's certificate", got)
	}
}
