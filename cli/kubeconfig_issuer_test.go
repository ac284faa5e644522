package cli

import (
	"strings"
	"testing"
)

func TestKubeconfigForANamedIssuer(t *testing.T) {
	file := configured(t, "127.0.0.1:8443", "/nonexistent/cert", "")
	write(t, file, strings.Replace(read(t, file), "clients:\n", `issuers: [{name: dex, url: "https://dex.example.org", audience: relay-at-dex}]
clients:
- {name: ops, match: [{oidc: {issuer: dex, claims: {groups: ops, federated_claims.connector_id: ldap}, patterns: {email: "*@example.org"}}}]}
`, 1))
	for _, issuer := range []string{"dex", "https://dex.example.org"} {
		r := run(t, "kuberelay", "kubeconfig", "--config="+file, "--listener=sso", "--issuer="+issuer)
		for _, want := range []string{"--issuer=https://dex.example.org", "--client-id=relay-at-dex", "email", "federated:id", "groups"} {
			if !strings.Contains(r.stdout, want) {
				t.Errorf("%+v, want %s", r, want)
			}
		}
	}
}
