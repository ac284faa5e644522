package config

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
)

func TestWarningsOfEditableClaimsFollowTheIssuersManagedClaims(t *testing.T) {
	for managed, want := range map[string]int{"email": 1, "nickname": 0} {
		match := &identify.OIDCMatch{Issuer: "corp", Claims: &identify.ClaimValues{"groups": "ops", "nickname": "ann"}}
		cfg := Configuration{
			Issuers: []identify.IssuerConfig{{Name: "corp", URL: "https://login.example.org", ManagedClaims: []string{managed}}},
			Clients: []Client{{Name: "ann", Match: []identify.Match{{OIDC: match}}}},
		}
		if got := strings.Join(cfg.issuerWarnings(), "\n"); strings.Count(got, "managedClaims") != want {
			t.Errorf("with %s managed: got %q, want %d warnings", managed, got, want)
		}
	}
}
