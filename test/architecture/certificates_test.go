package architecture

import (
	"path"
	"strings"
	"testing"
)

// TestTwoPackagesCreateCertificates covers every module of the repository.
func TestTwoPackagesCreateCertificates(t *testing.T) {
	found := map[string]bool{"internal/cred/authority": false, "internal/testing/pki": false}
	err := walk(func(file, text string, _ bool) error {
		dir := path.Dir(file)
		if path.Ext(file) != ".go" || dir == "test/architecture" || !strings.Contains(text, "x509.CreateCertificate(") {
			return nil
		}
		if _, allowed := found[dir]; !allowed {
			t.Errorf("%s creates a certificate: use internal/testing/pki", file)
		}
		found[dir] = true
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for dir, creates := range found {
		if !creates {
			t.Errorf("%s creates no certificate: remove it from this test", dir)
		}
	}
}
