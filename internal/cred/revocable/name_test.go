package revocable

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

type parts struct {
	Kind               Kind
	Client, Person, ID string
}

func partsOf(n Name) parts {
	_, id, _ := n.Credential()
	return parts{n.Kind(), n.Client(), n.Person(), id}
}

func (p parts) name() Name {
	if p.Kind == Client {
		return OfCaller(p.Client, "")
	}
	if p.Kind == Person {
		return OfPerson(p.Client, p.Person)
	}
	return OfCredential(p.Kind, p.ID)
}

func TestNamesAreParsedAndPrinted(t *testing.T) {
	for text, want := range map[string]parts{
		"":                          {Client, "", "", ""},
		"ann@CORP":                  {Client, "ann@CORP", "", ""},
		"token":                     {Client, "token", "", ""},
		"corp:ann":                  {Client, "corp:ann", "", ""},
		"person:ann":                {Client, "person:ann", "", ""},
		"UID:1001":                  {Client, "UID:1001", "", ""},
		"dev/corp:ann":              {Person, "dev", "corp:ann", ""},
		`dev/CORP\ann`:              {Person, "dev", `CORP\ann`, ""},
		"ci/repo:shop/web:ref:main": {Person, "ci", "repo:shop/web:ref:main", ""},
		"dev/ann/":                  {Person, "dev", "ann/", ""},
		"dev/uid:1001":              {Person, "dev", "uid:1001", ""},
		"oidc/oidc:ann":             {Person, "oidc", "oidc:ann", ""},
		"dev/":                      {Person, "dev", "", ""},
		"/ann":                      {Person, "", "ann", ""},
		"uid:1001":                  {UID, "uid:1001", "", "1001"},
		"token:":                    {Token, "token:", "", ""},
		"token:3fa9c1d2":            {Token, "token:3fa9c1d2", "", "3fa9c1d2"},
		"certificate:1f@9c41d2e0":   {Certificate, "certificate:1f@9c41d2e0", "", "1f@9c41d2e0"},
		"oidc:https://x:8/y#a/b":    {OIDC, "oidc:https://x:8/y#a/b", "", "https://x:8/y#a/b"},
	} {
		if diff := cmp.Diff(want, partsOf(Name(text))); diff != "" {
			t.Errorf("%q: %s", text, diff)
		}
		if got := want.name().String(); got != text {
			t.Errorf("%+v is printed as %q, want %q", want, got, text)
		}
	}
}

func TestOnlyAUIDsNameHasAUID(t *testing.T) {
	for name, want := range map[Name]bool{
		"uid:0": true, "uid:4294967295": true,
		"uid:4294967296": false, "uid:-1": false, "uid:": false, "1001": false, "token:1001": false, "dev/uid:1001": false,
	} {
		uid, ok := name.UID()
		if ok != want || ok && OfUID(uid) != name {
			t.Errorf("%q: UID() = %d, %t", name, uid, ok)
		}
	}
}

func TestOnlyAClientIncludesOtherNames(t *testing.T) {
	for _, c := range []struct {
		name, other Name
		want        bool
	}{
		{"dev", "dev", true},
		{"dev", "dev/ann", true},
		{"dev", "dev/shop/web", true},
		{"dev/ann", "dev/ann", true},
		{"dev", "devops/ann", false},
		{"dev/ann", "dev", false},
		{"dev/shop", "dev/shop/web", false},
		{"oidc:https:", "oidc:https://x#ann", false},
	} {
		if got := c.name.Includes(c.other); got != c.want {
			t.Errorf("%q includes %q: %t", c.name, c.other, got)
		}
	}
}

func FuzzPartsGiveTheSameName(f *testing.F) {
	for _, text := range []string{"ann", "dev/a/b", "oidc:https://x#a"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := partsOf(Name(text)).name().String(); got != text {
			t.Errorf("%q is printed as %q", text, got)
		}
	})
}

func TestATokenIsNamedByTheBeginningOfItsHash(t *testing.T) {
	if got := OfToken("3fa9c1d2e0e0e0e0"); got != "token:3fa9c1d2" {
		t.Error(got)
	}
}
