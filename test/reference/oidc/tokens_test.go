package oidc

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
)

type (
	object = map[string]any
	list   = []any
)

// change sets a claim, by a path with a slash if it is nested, or the header's typ or alg.
type change struct {
	claim string
	value any
}

// absent as a value removes the claim.
type absent struct{}

// changes returns what can be odd about a token. No time is near a limit, since the two judges
// read the clock one after the other.
func changes(issuer string, now int64) (all []change) {
	const us = fakeissuer.ClientID
	times := list{
		now - 3600, now - 20, now + 40, now + 280, now + 320, now + 3600,
		float64(now) + 600.5, strconv.FormatInt(now+600, 10), now * 1000, 0, -1,
	}
	names := list{"bob", "Ann Lee", "a/b", "system:admin", "ann\n", "a\u200cb", strings.Repeat("n", 300), list{"ann"}}
	groups := list{"a", list{"a", "a"}, list{"a", nil}, list{"a", ""}, list{"a", 1}, list{list{"a"}}, list{"system:masters"}, slices.Repeat(list{"a-long-name"}, 3000)}
	for _, of := range []struct {
		claim  string
		values list
	}{
		{"typ", list{"", "jwt", "application/jwt", "at+jwt", "JOSE"}},
		{"alg", list{"RS512", "PS256"}},
		{"iss", list{issuer + "/", strings.ToUpper(issuer), list{issuer}}},
		{"aud", list{"other", list{us}, list{"other", us}, list{nil, us}, list{us, 1}, us + "x"}},
		{"azp", list{us, "other", list{"other"}}},
		{"exp", append(list{1e300}, times...)}, {"nbf", times}, {"iat", times},
		{"Exp", list{now - 20}}, {"ExP", list{now + 600}}, {"NBF", list{now + 600}}, {"AUD", list{"other"}}, {"ISS", list{"other"}}, {"Email", list{"eve"}},
		{"sub", names}, {"email", names}, {"user/login", names},
		{"email_verified", list{"true", "false", 1, list{true}}},
		{"groups", groups}, {"user/roles", groups}, {"user", nil},
		{"org", list{"Example", "example ", list{"example"}}},
		{"ref", list{"refs/heads/", "refs/heads/a/b", "refs/tags/v1", "x/refs/heads/main", list{"refs/heads/main"}}},
		{"nonce", nil}, {"jti", nil}, {"_claim_names", list{object{"other": "src"}}}, {"_claim_sources", list{object{"src": object{}}}},
		{"elsewhere", nil},
	} {
		if of.claim != "typ" && of.claim != "alg" {
			of.values = slices.Concat(of.values, list{absent{}, nil, "", "x", 7, true, false, list{}, object{}})
		}
		for _, value := range of.values {
			all = append(all, change{of.claim, value})
		}
	}
	return all
}

// randomToken returns a token that differs from a good one in up to four ways, and says in
// which. The first tokens have each change alone.
func randomToken(random *rand.Rand, issuer *fakeissuer.Issuer, n int) (token, odd string) {
	now := time.Now().Unix()
	user := object{"login": "ann", "roles": list{"c"}}
	alg, typ, claims := "RS256", "JWT", object{
		"iss": issuer.URL, "aud": fakeissuer.ClientID, "sub": "7f3a", "iat": now, "exp": now + 600, "org": "example", "ref": "refs/heads/main",
		"email": "ann@example.org", "email_verified": true, "groups": list{"a", "b"}, "user": user,
	}
	all := changes(issuer.URL, now)
	chosen := all[min(n, len(all)):min(n+1, len(all))]
	if len(chosen) == 0 {
		for range 2 + random.IntN(3) {
			chosen = append(chosen, all[random.IntN(len(all))])
		}
	}
	for _, c := range chosen {
		odd += fmt.Sprintf("%s=%.60s ", c.claim, fmt.Sprintf("%#v", c.value))
		in := claims
		name, nested := strings.CutPrefix(c.claim, "user/")
		if nested {
			in = user
		}
		switch _, remove := c.value.(absent); {
		case name == "typ":
			typ, _ = c.value.(string)
		case name == "alg":
			alg, _ = c.value.(string)
		case name == "elsewhere": // OpenID Connect Core 1.0 §5.6.2
			claims["_claim_names"], claims["_claim_sources"] = object{"groups": "src"}, object{"src": object{"JWT": "e30.e30.e30"}}
			if _, isString := c.value.(string); !isString {
				delete(claims, "groups")
			}
		case remove:
			delete(in, name)
		default:
			in[name] = c.value
		}
	}
	return issuer.SignWith(alg, typ, claims), odd
}
