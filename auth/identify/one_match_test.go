package identify

import "testing"

func TestAnIdentityMeetsOnlyTheMatchesOfItsCredentials(t *testing.T) {
	d := newDirectory(t, []Client{{Name: "ci", Match: []Match{{TokenSHA256: sha("secret")}}}}, Options{})
	named := certificateNamed("ann")
	named.leaf.Subject.Organization = []string{"dev"}
	sum, _ := parseDigest(sha("secret"))
	credentials := map[string]credential{"token": d.tokens[sum], "certificate": named, "uid": &uidEntry{uid: 4001}}
	for name, c := range map[string]struct {
		match Match
		metBy string
	}{
		"the token":            {Match{TokenSHA256: sha("secret")}, "token"},
		"another token":        {Match{TokenSHA256: sha("other")}, ""},
		"the common name":      {Match{Certificate: &CertificateMatch{CommonName: "ann"}}, "certificate"},
		"the organization":     {Match{Certificate: &CertificateMatch{Organization: "dev"}}, "certificate"},
		"another organization": {Match{Certificate: &CertificateMatch{Organization: "ann"}}, ""},
		"the uid":              {Match{UID: new(uint32(4001))}, "uid"},
		"an unknown user":      {Match{UnixUser: "ann"}, ""},
		"an unknown group":     {Match{UnixGroup: "dev"}, ""},
	} {
		for kind, presented := range credentials {
			i := Identity{credentials: [maxCredentials]credential{presented}}
			if got := i.Meets(d, &ClientMatch{Match: c.match}); got != (kind == c.metBy) {
				t.Errorf("%s is met by the %s: %t", name, kind, got)
			}
		}
	}
}
