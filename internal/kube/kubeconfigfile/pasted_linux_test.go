package kubeconfigfile

import (
	"errors"
	"os"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// samplePEM returns a certificate and its key.
func samplePEM(t *testing.T) (certificate, key string) {
	t.Helper()
	certFile, keyFile, err := pki.NewAuthority("cluster").Write(t.TempDir(), "tls")
	if err != nil {
		t.Fatal(err)
	}
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	return read(certFile), read(keyFile)
}

func TestAClientSaysWhatWasPastedWithOtherWhiteSpace(t *testing.T) {
	certificate, key := samplePEM(t)
	oneLine := strings.NewReplacer("\n", " ").Replace
	for pasted, c := range map[string]struct{ ca, certificate, key string }{
		"the certificate authority": {oneLine(certificate), certificate, key},
		"the client certificate":    {certificate, oneLine(certificate), key},
		"the client key":            {certificate, certificate, oneLine(key)},
	} {
		for form, settings := range map[string]*rest.Config{
			"data":  {CAData: []byte(c.ca), CertData: []byte(c.certificate), KeyData: []byte(c.key)},
			"files": {CAFile: file(t, c.ca), CertFile: file(t, c.certificate), KeyFile: file(t, c.key)},
			"pipes": {CAFile: pipe(t, c.ca), CertFile: pipe(t, c.certificate), KeyFile: pipe(t, c.key)},
		} {
			_, err := HTTPClient(settings)
			if !errors.Is(err, textfile.ErrPEMWhiteSpace) || !strings.Contains(err.Error(), pasted) {
				t.Errorf("%s in %s: %v", pasted, form, err)
			}
		}
	}
}

func TestAClientIgnoresAPastedBlockBesideAUsableOne(t *testing.T) {
	certificate, key := samplePEM(t)
	twice := func(text string) []byte { return []byte(text + strings.ReplaceAll(text, "\n", " ")) }
	if _, err := HTTPClient(&rest.Config{CAData: twice(certificate), CertData: twice(certificate), KeyData: twice(key)}); err != nil {
		t.Error(err)
	}
}
