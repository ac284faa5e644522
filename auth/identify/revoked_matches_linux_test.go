package identify

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

func TestTheRevocationsOfANameAreFoundWithoutARequest(t *testing.T) {
	dir := t.TempDir()
	for program, text := range map[string]string{"getent": "echo kr-ann:x:42001", "id": "echo 42000"} {
		if err := os.WriteFile(filepath.Join(dir, program), []byte("#!/bin/sh\n"+text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	const (
		issuer  = "https://login.example.org"
		token   = "token:abababab"
		subject = "oidc:" + issuer + "#job"
		job     = "idToken:" + issuer + "#sub=job"
	)
	byClaims := func(claims ClaimValues) []Match {
		return []Match{{OIDC: &OIDCMatch{Issuer: issuer, Audience: "k", Claims: &claims}}}
	}
	d, err := NewDirectory([]Client{
		{Name: "ann", Match: []Match{
			{UnixUser: "kr-ann"}, {TokenSHA256: strings.Repeat("ab", 32)}, {Certificate: &CertificateMatch{CommonName: "laptop"}},
		}},
		{Name: "contractors", Match: []Match{{UnixGroup: "42000"}}},
		{Name: "staff", Match: []Match{{UnixGroup: "42002"}}, People: new(People)},
		{Name: "jobs", Match: byClaims(ClaimValues{"sub": "job"})},
		{Name: "release", Match: byClaims(ClaimValues{"sub": "job", "ref": "main"})},
		{Name: "dev", Match: byClaims(ClaimValues{"groups": "dev"}), People: &People{Prefix: "corp:"}},
	}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	type records = map[string]revocable.Record
	for about, c := range map[string]struct {
		name    string
		record  revocable.Record
		revoked records
		want    string
	}{
		"records cover single matches": {"ann", "", records{"a": token, "b": "commonName:laptop", "c": "unixUser:kr-ann"}, "a b c"},
		"its credentials are revoked":  {"ann", "", records{token: "", "uid:42001": "", "uid:42009": ""}, token + " uid:42001"},
		"its Unix group is revoked":    {"ann", "", records{"contractors": "", "staff": ""}, "contractors"},
		"a deleted group had its user": {"ann", "", records{"crew/kr-ann": ""}, "crew/kr-ann"},
		"a namesake is revoked":        {"ann", "", records{"dev/corp:ann": ""}, ""},
		"it has given up a token":      {"jobs", token, records{token: ""}, ""},
		"it matches several claims":    {"release", "", records{"a": job, "b": job + "#other", "jobs": "", subject: ""}, "a jobs " + subject},
		"a narrower client is revoked": {"jobs", "", records{"release": ""}, ""},
		"a person has a subject":       {"dev/corp:job", "", records{"dev": "", subject: "", "dev/corp:ben": ""}, "dev " + subject},
		"a person has a uid":           {"staff/kr-ann", "", records{"uid:42001": ""}, "uid:42001"},
		"a token has a client":         {token, "", records{"ann": "", "jobs": ""}, "ann"},
		"a uid has a client":           {"uid:42001", "", records{"ann": ""}, "ann"},
		"a subject has a client":       {subject, "", records{"jobs": ""}, "jobs"},
		"the client is deleted":        {"old", token + " commonName:x " + job, records{"ann": "", "jobs": "", "x": ""}, "ann jobs x"},
	} {
		inForce := func(name string) bool {
			_, revoked := c.revoked[name]
			return revoked
		}
		if got := d.Revoked(c.revoked).Refusing(t.Context(), c.name, c.record, inForce); strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q, want %q", about, got, c.want)
		}
	}
}
