//go:build slow

package cli

import (
	"encoding/base64"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestALaterLoginKeepsOnlyTheUsersOwnIssuerCA(t *testing.T) {
	p := newPerson(t)
	p.issuer.Claims = func(c map[string]any) {
		c["email_verified"] = true
		c["groups"] = []string{"engineering"}
	}
	url, _, hash := serveTeam(t, p)
	file := filepath.Join(p.home, "config")
	other := pki.NewAuthority("other").PEM
	own := "--certificate-authority-data=" + base64.StdEncoding.EncodeToString(slices.Concat(p.issuer.Authority(), other))
	login := func(when string, kept bool, flags ...string) {
		t.Helper()
		args := append([]string{"login", url, hash, "--issuer=" + p.issuer.URL, "--client-id=kuberelay"}, flags...)
		r := execute(t, p.command("", args...))
		if r.code != 0 || strings.Contains(read(t, file), own) != kept || strings.Contains(r.stderr, "drops the issuer's CA") == kept {
			t.Errorf("%s: %+v, want the CA to be kept: %t", when, r, kept)
		}
	}
	login("with the flag", true, own)
	login("without the flag", true)
	changeKubeconfig(t, file, func(k *api.Config) {
		for _, c := range k.Clusters {
			c.CertificateAuthorityData = other
		}
	})
	login("after the host's CA was replaced", true)
	write(t, file, strings.Replace(read(t, file), "ownIssuerCA: true", "", 1))
	login("without the record", false)
}
