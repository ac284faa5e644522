package pemcert

import (
	"os"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestAnIssuersCAMustBeACertificateThatOthersCannotChange(t *testing.T) {
	ca, key, err := pki.NewAuthority("issuer").Write(t.TempDir(), "ca")
	if err != nil {
		t.Fatal(err)
	}
	for path, usable := range map[string]bool{"": true, ca: true, key: false, ca + ".none": false} {
		if pool, _, err := ReadIssuerCA(path); (err == nil) != usable || (pool != nil) != (path == ca) {
			t.Errorf("%q: %v, with the pool %v", path, err, pool)
		}
	}
	if err := os.Chmod(ca, 0o666); err != nil {
		t.Fatal(err)
	}
	if _, _, err := ReadIssuerCA(ca); err == nil {
		t.Error("a file that everybody can write is accepted")
	}
}
