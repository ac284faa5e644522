package revocable

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"unicode"
)

func TestTheStoredFormOfEntries(t *testing.T) {
	for word, e := range map[string]Entry{
		"token:3fa9c1d2":                   {Source: FromToken, Name: "3fa9c1d2"},
		"commonName:Zoë%20O'Neil":          {Source: FromCertificate, Name: "Zoë O'Neil"},
		`unixUser:CORP\ann`:                {Source: FromUnixUser, Name: `CORP\ann`},
		"commonName:%1B[2J%FF%25":          {Source: FromCertificate, Name: "\x1b[2J\xff%"},
		"idToken:https://a.test#sub=a%23b": {Source: FromIDToken, Issuer: "https://a.test", Claim: "sub", Name: "a#b"},
		"idToken:https://a.test#email=ann+x@a.test#reports": {
			Source: FromIDToken, Issuer: "https://a.test", Claim: "email", Name: "ann+x@a.test", Audience: "reports",
		},
	} {
		if got := Record("").With(e); string(got) != word || !slices.Equal(got.Entries(), []Entry{e}) {
			t.Errorf("%+v is stored as %q, and read as %+v; want %q", e, got, got.Entries(), word)
		}
	}
}

func TestUnknownAndDamagedWordsAreKeptWithoutEffect(t *testing.T) {
	const odd = "passkey:7 commonName: unixUser:%zz idToken:https://a.test \x1b[2J"
	r := Record(odd).With(Entry{Source: FromUnixUser, Name: "ann"}).Completed()
	if r != odd+" unixUser:ann complete" || r.Text() != "unixUser:ann" || !r.IsComplete() || r.Reopened().IsComplete() {
		t.Errorf("the record is %q, and shows as %q", r, r.Text())
	}
}

func TestMergeOnlyAppends(t *testing.T) {
	if got := Record("token:b complete").Merge("token:a token:b token:a"); got != "token:b complete token:a" {
		t.Errorf("got %q", got)
	}
}

func TestARecordOfAnotherJSONTypeIsEmpty(t *testing.T) {
	for raw, want := range map[string]Record{`"token:a"`: "token:a", `7`: "", `["token:a"]`: "", `null`: ""} {
		var got Record
		if err := json.Unmarshal([]byte(raw), &got); err != nil || got != want {
			t.Errorf("%s: %q, %v", raw, got, err)
		}
	}
}

func FuzzRecord(f *testing.F) {
	f.Add("token:3fa9c1d2 idToken:https://a.test#sub=a%23b#c complete")
	f.Fuzz(func(t *testing.T, text string) {
		shown := Record(text).Text()
		if strings.ContainsFunc(shown, func(c rune) bool { return !unicode.IsPrint(c) }) || Record(shown).Text() != shown {
			t.Errorf("%q shows as %q", text, shown)
		}
	})
}

func TestAnOwnerIsKeptAndCoversNothing(t *testing.T) {
	r := WithOwner(WithOwner(WithOwner("", ""), "ann"), "bob")
	if r != "owner:ann" || Owner(r) != "ann" || r.Entries() != nil || Owner("complete") != "" {
		t.Errorf("%q has the owner %q and the entries %v", r, Owner(r), r.Entries())
	}
}
