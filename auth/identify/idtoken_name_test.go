package identify

import (
	"slices"
	"testing"
)

func TestSubjectsThatDifferInTheLastByteHaveTheirOwnIDs(t *testing.T) {
	const issuer = "oidc:https://corp.test#"
	for subject, want := range map[string][]string{ // the ID, and a shortened name that a stored revocation may have
		"é":     {issuer + "%C3%A9", issuer + "%C3..."},
		"è":     {issuer + "%C3%A8", issuer + "%C3..."},
		"+1":    {issuer + "%2B1", issuer + "%2B..."},
		"+":     {issuer + "%2B", issuer + "..."},
		"ann+1": {issuer + "ann%2B1"},
		"a...":  {issuer + "a..."},
	} {
		i := Identity{credentials: [maxCredentials]credential{&idToken{issuer: &Issuer{url: "https://corp.test"}, subject: subject}}}
		if i.ID() != want[0] || !slices.Equal(i.CredentialNames(), want) || !slices.Equal(NamesOfSubject("https://corp.test", subject), want) {
			t.Errorf("%s has the ID %s and is revoked as %q, want %q", subject, i.ID(), i.CredentialNames(), want)
		}
	}
}
