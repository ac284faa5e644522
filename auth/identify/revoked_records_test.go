package identify

import (
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

func TestARecordCoversAnIDTokenUnderEachOfItsAudiences(t *testing.T) {
	const issuer = "https://login.example.org"
	revoked := newDirectory(t, nil, Options{}).Revoked(map[string]revocable.Record{"job": "idToken:" + issuer + "#sub=7f3a#reports"})
	for name, c := range map[string]struct {
		audiences []string
		want      bool
	}{
		"its only audience":    {[]string{"reports"}, true},
		"the first of two":     {[]string{"reports", "shop"}, true},
		"the last of three":    {[]string{"shop", "billing", "reports"}, true},
		"only other audiences": {[]string{"shop", "billing"}, false},
	} {
		token := &idToken{issuer: &Issuer{url: issuer}, claims: map[string]claim{
			"sub": {kind: aString, values: []string{"7f3a"}},
			"aud": {values: c.audiences},
		}}
		got := revoked.Of(&Identity{credentials: [maxCredentials]credential{token}})
		if slices.Contains(got, "job") != c.want {
			t.Errorf("%s: the token is revoked as %q, want revoked to be %t", name, got, c.want)
		}
	}
}
