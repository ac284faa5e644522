package identify

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestNamesOfTokens(t *testing.T) {
	s := newIssuerServer(t, newClock())
	d := newDirectory(t, append(team(time.Time{}), Client{Name: "dev", People: &People{}, Match: []Match{s.match("groups", "dev")}}),
		Options{OIDC: s.newIssuers(t), Now: s.clock.now, LookupUser: users})
	idToken := s.token(t, func(c map[string]any) { c["sub"], c["groups"] = "a+b", []string{"dev"} })
	identity, err := d.Identify(t.Context(), request(t, bearer(idToken)), remote(), everything())
	if err != nil {
		t.Fatal(err)
	}
	minted, _ := randomMinter(nil).Mint("alice", 1001, time.Minute)
	unconfigured, sum := NewToken()
	foreign := s.token(t, func(c map[string]any) { c["iss"] = "https://other.example" })
	for text, want := range map[string]string{
		aliceToken: "token:" + sha(aliceToken)[:8], "\ufeff" + bobToken + "\r\n": "token:" + sha(bobToken)[:8], "token:" + unconfigured: "token:" + sum[:8],
		"Bearer a.b!.c": "token:" + sha("a.b!.c")[:8], foreign: "token:" + sha(foreign)[:8],
		idToken: identity.ID(), minted: "uid:1001",
		"alice": "alice", "dev/a.b.c": "dev/a.b.c", "token:3fa9c1d2": "token:3fa9c1d2",
	} {
		if got := d.NameOfToken(text); got != want {
			t.Errorf("the name of %.40q is %q, want %q", text, got, want)
		}
	}
	if got := d.Scrub("alice has lost (" + aliceToken + "), dev/" + bobToken + " and " + idToken); got != "alice has lost ([redacted]), dev/[redacted] and [redacted]" {
		t.Errorf("scrubbed: %s", got)
	}
	if o := d.OperatorOf(&identity); o.Name != "a+b" || !slices.Equal(o.Calls(), []string{"dev/a+b"}) || !slices.Equal(d.NamesOfUser(1002), []string{"bob"}) {
		t.Errorf("the approver is %+v, the user %q", o, d.NamesOfUser(1002))
	}
}

func TestCredentialsThatNobodyCanPresent(t *testing.T) {
	s := newIssuerServer(t, newClock())
	single, many, none := newDirectory(t, team(time.Time{}), Options{LookupUser: users}), corp(t, s, nil), newDirectory(t, nil, Options{})
	for _, c := range []struct {
		d          *Directory
		name, want string // "": somebody can
	}{
		{single, "token:" + sha(bobToken)[:8], ""}, {single, "token:00000000", "no client has this token"},
		{single, "uid:1002", ""}, {single, "uid:1003", "no client has this user ID"},
		{many, "uid:1003", ""}, {many, "uid:0", "no client has this user ID"}, {many, "uid:9999999999", "no client has this user ID"},
		{single, "certificate:1f", ""}, {none, "certificate:1f", "no client authenticates with a certificate"},
		{none, "certificate:1f@9c41d2e0", ""},
		{many, NameOfSubject(s.match("", "").OIDC.Issuer, "ann"), ""}, {many, "oidc:https://other.example#ann", "no client has this issuer"},
		{single, "oidc:https://other.example#ann", "no client authenticates with an ID token"},
	} {
		if err := c.d.CheckPresentable(c.name); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}
