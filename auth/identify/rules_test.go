package identify

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// object is a JSON object.
type object = map[string]any

// of is a match of the issuer corp. Values with a * are patterns.
func of(pairs ...string) Match {
	m := &OIDCMatch{Issuer: "corp", Claims: &ClaimValues{}, Patterns: &ClaimValues{}}
	for n := 0; n < len(pairs); n += 2 {
		if strings.Contains(pairs[n+1], "*") {
			(*m.Patterns)[pairs[n]] = pairs[n+1]
		} else {
			(*m.Claims)[pairs[n]] = pairs[n+1]
		}
	}
	return Match{OIDC: m}
}

func single(name string, matches ...Match) Client { return Client{Name: name, Match: matches} }

// withCorp returns a Directory in which the server is the issuer corp.
func (s *issuerServer) withCorp(t *testing.T, settings IssuerConfig, clients ...Client) *Directory {
	t.Helper()
	settings.Name, settings.URL, settings.CAFile, settings.Audience = "corp", s.URL, s.caFile, "kuberelay"
	return newDirectory(t, clients, Options{Issuers: []IssuerConfig{settings}, OIDC: s.newIssuers(t), Now: s.clock.now})
}

// present presents a token of alice with other claims; nil removes one.
func (s *issuerServer) present(t *testing.T, d *Directory, claims object) (Identity, error) {
	t.Helper()
	token := s.token(t, func(c object) {
		maps.Copy(c, claims)
		maps.DeleteFunc(c, func(_ string, v any) bool { return v == nil })
	})
	return d.Identify(t.Context(), request(t, bearer(token)), remote(), everything())
}

func TestMatchesOfSeveralClaims(t *testing.T) {
	s := newIssuerServer(t, newClock())
	departments := of("department", "ops", "site", "berlin")
	departments.OIDC.List = true
	other := of("sub", "robot")
	other.OIDC.Audience = "robots"
	d := s.withCorp(t, IssuerConfig{},
		single("shop", of("repository", "example/shop")),
		single("deploy", of("repository", "example/shop", "ref", "refs/heads/main")),
		single("release", of("repository", "example/shop", "ref", "refs/tags/v*")),
		single("docs", of("repository", "example/docs-*", "ref", "refs/heads/*")),
		single("docs-main", of("repository", "example/docs-*", "ref", "refs/heads/main")),
		single("nested", of("realm_access.roles", "admin"), of("kubernetes.io.namespace", "shop"), of("https://example.org/team", "a")),
		single("typed", of("admin", "true", "level", "12345678901234567890")),
		single("jump", of("memberOf", "eng")),
		single("ops", departments), single("paris", of("site", "paris")), single("robot", other),
	)
	for name, c := range map[string]struct {
		claims object
		want   string
	}{
		"both claims, and the narrower match wins":    {object{"repository": "example/shop", "ref": "refs/heads/main"}, "deploy"},
		"one claim of two":                            {object{"repository": "example/shop", "ref": "refs/heads/x"}, "shop"},
		"the branch of another repository":            {object{"repository": "stranger/shop", "ref": "refs/heads/main"}, ""},
		"a pattern beside a value":                    {object{"repository": "example/shop", "ref": "refs/tags/v1.2"}, "release"},
		"patterns alone":                              {object{"repository": "example/docs-de", "ref": "refs/heads/a/b"}, "docs"},
		"a value is narrower than a pattern":          {object{"repository": "example/docs-de", "ref": "refs/heads/main"}, "docs-main"},
		"a pattern matches the whole value":           {object{"repository": "not-example/docs-de", "ref": "refs/heads/a"}, ""},
		"a pattern needs its claim":                   {object{"repository": "example/docs-de"}, ""},
		"a nested list":                               {object{"realm_access": object{"roles": []string{"x", "admin"}}}, "nested"},
		"a nested claim below a name with a dot":      {object{"kubernetes.io": object{"namespace": "shop"}}, "nested"},
		"a name with dots at the top":                 {object{"https://example.org/team": "a"}, "nested"},
		"the claim at the top hides a nested one":     {object{"realm_access.roles": "x", "realm_access": object{"roles": "admin"}}, ""},
		"two nested claims of one name have no value": {object{"kubernetes.io": object{"namespace": "shop"}, "kubernetes": object{"io.namespace": "shop"}}, ""},
		"a boolean and a number":                      {object{"admin": true, "level": uint64(12345678901234567890)}, "typed"},
		"one group as a string":                       {object{"memberOf": "eng"}, "jump"},
		"two groups as a list":                        {object{"memberOf": []string{"lunch", "eng"}}, "jump"},
		"lists where the match allows them":           {object{"department": []string{"x", "ops"}, "site": []string{"berlin"}}, "ops"},
		"a list where another match allows one":       {object{"site": []string{"paris"}}, ""},
		"the match's own audience":                    {object{"sub": "robot", "aud": "robots"}, "robot"},
		"the issuer's, where the match has its own":   {object{"sub": "robot"}, ""},
	} {
		if i, err := s.present(t, d, c.claims); i.Client != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%s: %q, %v, want %q", name, i.Client, err, c.want)
		}
	}
}

func TestPeopleAndGroupsFromNestedClaims(t *testing.T) {
	s := newIssuerServer(t, newClock())
	d := s.withCorp(t, IssuerConfig{}, Client{Name: "team", People: &People{Claim: "user.login"}, Match: []Match{of("sub", "*")}})
	i, err := s.present(t, d, object{"user": object{"login": "ann", "roles": []string{"a", "b"}}})
	if err != nil || i.Name() != "team/ann" {
		t.Fatalf("%s, %v", i.Name(), err)
	}
	if groups, err := i.Groups(d, "user.roles"); err != nil || !cmp.Equal(groups, []string{"a", "b"}) {
		t.Errorf("groups %q, %v", groups, err)
	}
	if groups, err := i.Groups(d, "user"); !strings.Contains(fmt.Sprint(err), "is an object, not a list of groups") {
		t.Errorf("groups %q, %v, want a refusal", groups, err)
	}
}

// TestRefusalsNameTheCauseAndARemedy: where the remedy is a setting, the token is accepted with it.
func TestRefusalsNameTheCauseAndARemedy(t *testing.T) {
	s := newIssuerServer(t, newClock())
	team := Client{Name: "team", People: &People{Claim: "email"}, Match: []Match{of("org", "example", "team", "eng")}}
	managed := &IssuerConfig{ManagedClaims: []string{"email"}}
	for name, c := range map[string]struct {
		claims      object
		told, noted string        // to the client, and in the log if that has more
		remedy      *IssuerConfig // nil: no setting helps
	}{
		"no email_verified":       {object{"email_verified": nil}, "add email to the issuer's managedClaims", "", managed},
		"an unverified address":   {object{"email_verified": false}, "email_verified is false", "", nil},
		"verified in a string":    {object{"email_verified": "true"}, "not a boolean", "", nil},
		"another azp":             {object{"azp": "dashboard"}, `azp is "dashboard"`, "authorizedParties", &IssuerConfig{AuthorizedParties: []string{"dash*"}}},
		"an azp nobody allows":    {object{"azp": "mail"}, `azp is "mail"`, "", nil},
		"no sub":                  {object{"sub": nil}, "it has no sub", "anyTokenType", &IssuerConfig{AnyTokenType: true}},
		"a list":                  {object{"team": []string{"eng", "x"}}, "add list: true", "", nil},
		"another audience":        {object{"aud": "grafana"}, `aud "grafana"`, `the first has "kuberelay"`, nil},
		"one claim differs":       {object{"team": "sales\n"}, "no client is configured", `has org "example", team "sales%0A"; client "team" needs team "eng"`, nil},
		"claims of other types":   {object{"org": nil, "team": object{}}, "no client is configured", "has no org, team as an object", nil},
		"claims only at userinfo": {object{"org": nil, "team": nil}, "lacks a claim that is needed here; if the issuer gives that claim only at its userinfo endpoint", "has no org, no team", nil},
		"a name only at userinfo": {object{"email": nil}, "conformIdTokenClaims: false", "", nil},
		"a name that is a list":   {object{"email": []string{"a@example.org"}}, "is a list, not a string", "", nil},
		"no name":                 {object{"email": nil}, "has no claim email", "", nil},
		"the issuer's slash":      {object{"iss": s.URL + "/"}, "differs in its last slash", s.URL + "/", nil},
		"another issuer":          {object{"iss": "https://other.example.org"}, `"https://other.example.org" is not configured`, "an issuer that is not configured", nil},
		"a clock that is ahead":   {object{"nbf": s.clock.now().Unix() + 301}, "not valid before 2026-05-04T12:05:01Z", "", nil},
		"an expiry":               {object{"exp": s.clock.now().Unix()}, "expired, at 2026-05-04T12:00:00Z", "#alice-at-issuer", nil},
		"a claim in another case": {object{"Exp": 1}, `"Exp" differs`, "", nil},
	} {
		t.Run(name, func(t *testing.T) {
			claims := object{"org": "example", "team": "eng"}
			maps.Copy(claims, c.claims)
			_, err := s.present(t, s.withCorp(t, IssuerConfig{}, team), claims)
			if !strings.Contains(fmt.Sprint(err), c.told) || strings.Contains(fmt.Sprint(err), `"team"`) {
				t.Errorf("the client is told %q, want %q, and no client's name", err, c.told)
			}
			if c.noted == "" {
				c.noted = c.told
			}
			if logged := errors.Unwrap(err); !strings.Contains(fmt.Sprint(logged), c.noted) {
				t.Errorf("the log has %q, want %q", logged, c.noted)
			}
			helps := c.remedy != nil
			if !helps {
				c.remedy = &IssuerConfig{ManagedClaims: []string{"email"}, AuthorizedParties: []string{"dash*"}, AnyTokenType: true}
			}
			i, err := s.present(t, s.withCorp(t, *c.remedy, team), claims)
			if (err == nil) != helps {
				t.Fatalf("with %+v: %v, want it accepted: %t", *c.remedy, err, helps)
			}
			if helps && (i.Name() != "team/alice@example.org" || CheckCredentialName(i.ID()) != nil) {
				t.Errorf("it is %v, want alice, with evidence that can be revoked", i)
			}
		})
	}
}

func TestARefusalNamesOnlyMissingClaimsThatScopesName(t *testing.T) {
	s := newIssuerServer(t, newClock())
	for name, c := range map[string]struct {
		match  Match
		claims object
		want   string
	}{
		"no groups":             {of("groups", "eng"), object{}, "lacks the claim groups; if the issuer gives that claim only at its userinfo endpoint"},
		"no address":            {of("email", "ann@example.org"), object{"email": nil}, "lacks the claim email;"},
		"other groups":          {of("groups", "eng"), object{"groups": []string{"sales"}}, "add a client"},
		"another subject":       {of("sub", "ann"), object{}, "add a client"},
		"one of several claims": {of("repository", "shop", "environment", "prod"), object{"repository": "shop"}, "add a client"},
		"the only claim":        {of("environment", "prod"), object{}, "lacks a claim that is needed here"},
	} {
		_, err := s.present(t, s.withCorp(t, IssuerConfig{}, single("ann", c.match)), c.claims)
		if told := fmt.Sprint(err); !strings.Contains(told, c.want) || strings.Contains(told, "environment") {
			t.Errorf("%s: %q, want %q, and no other claim's name", name, told, c.want)
		}
	}
}

func TestSettingsAreThoseOfTheIssuerThatAMatchNames(t *testing.T) {
	s := newIssuerServer(t, newClock())
	d := s.withCorp(t, IssuerConfig{AuthorizedParties: []string{"*"}, AnyTokenType: true, ManagedClaims: []string{"email"}},
		single("alice", of("email", "alice@example.org")), single("bob", s.match("email", "bob@example.org")))
	for _, claims := range []object{{"azp": "other"}, {"sub": nil}, {"email_verified": nil}} {
		if i, err := s.present(t, d, claims); i.Client != "alice" {
			t.Errorf("alice with %v: %v", claims, err)
		}
		claims["email"] = "bob@example.org"
		if _, err := s.present(t, d, claims); err == nil {
			t.Errorf("bob is accepted with %v", claims)
		}
	}
	if i, err := d.Identify(t.Context(), request(t, bearer(s.Sign("at+jwt", s.claims(nil)))), remote(), everything()); i.Client != "alice" {
		t.Errorf("an access token: %v", err)
	}
}

func TestATokenIsComparedWithFewRules(t *testing.T) {
	s := newIssuerServer(t, newClock())
	var clients []Client
	for n := range 1000 {
		clients = append(clients, single(fmt.Sprint("job-", n), of("ref", "refs/heads/main", "repository", fmt.Sprint("example/", n))))
	}
	if n := len(s.withCorp(t, IssuerConfig{}, clients...).issuers[s.URL].byValue["ref"]["refs/heads/main"]); n > 1 {
		t.Errorf("each token of the main branch is compared with %d rules", n)
	}
}

func FuzzClaims(f *testing.F) {
	f.Add([]byte(`{"a":{"b":["c",null],"d":{"e":1.5}},"a.b":true,"exp":"1e3"}`))
	f.Fuzz(func(t *testing.T, payload []byte) {
		claims, _ := parseClaims(payload)
		for name, c := range claims {
			_, _ = c.time()
			if shown := c.format(""); strings.ContainsFunc(shown, func(r rune) bool { return r < ' ' || r > '~' }) || len(shown) > 1200 {
				t.Errorf("claim %q is shown as %q", name, shown)
			}
		}
	})
}
