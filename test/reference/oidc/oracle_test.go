package oidc

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	gooidc "github.com/coreos/go-oidc/v3/oidc"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"k8s.io/apiserver/pkg/apis/apiserver"
	kube "k8s.io/apiserver/plugin/pkg/authenticator/token/oidc"
)

var (
	seed   = flag.Uint64("seed", 1, "determines the tokens")
	tokens = flag.Int("tokens", 500, "how many tokens to compare for each mapping of claims")
)

// mapping says which claims have a person's name and groups, to kuberelay and to kube-apiserver.
type mapping struct {
	name, groups string
	kube         apiserver.ClaimMappings
}

func claim(name string) apiserver.PrefixedClaimOrExpression {
	return apiserver.PrefixedClaimOrExpression{Claim: name, Prefix: new("")}
}

var mappings = []mapping{
	{"sub", "groups", apiserver.ClaimMappings{Username: claim("sub"), Groups: claim("groups")}},
	{"email", "groups", apiserver.ClaimMappings{Username: claim("email"), Groups: claim("groups")}},
	{"user.login", "user.roles", apiserver.ClaimMappings{
		Username: apiserver.PrefixedClaimOrExpression{Expression: "claims.user.login"},
		Groups:   apiserver.PrefixedClaimOrExpression{Expression: "claims.user.?roles.orValue([])"},
	}},
}

// verdict is who a token is, or why it is refused.
type verdict struct {
	name   string
	groups []string
	err    error
}

type judge func(token string) verdict

func kubeAPIServer(t *testing.T, issuer *fakeissuer.Issuer, m mapping) judge {
	t.Helper()
	authenticator, err := kube.New(t.Context(), kube.Options{
		KeySet:               gooidc.NewRemoteKeySet(gooidc.ClientContext(t.Context(), &http.Client{Transport: issuer}), issuer.URL+"/keys"),
		Client:               &http.Client{Transport: issuer}, // for claims that are kept elsewhere
		SupportedSigningAlgs: kube.AllValidSigningAlgorithms(),
		JWTAuthenticator: apiserver.JWTAuthenticator{
			Issuer:        apiserver.Issuer{URL: issuer.URL, Audiences: []string{fakeissuer.ClientID}},
			ClaimMappings: m.kube,
			ClaimValidationRules: []apiserver.ClaimValidationRule{
				{Claim: "org", RequiredValue: "example"},
				{Expression: "claims.ref.startsWith('refs/heads/')"},
			},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return func(token string) verdict {
		answer, ok, err := authenticator.AuthenticateToken(t.Context(), token)
		if !ok {
			return verdict{err: fmt.Errorf("refused: %w", err)}
		}
		return verdict{name: answer.User.GetName(), groups: answer.User.GetGroups()}
	}
}

func kuberelay(t *testing.T, issuer *fakeissuer.Issuer, m mapping, settings identify.IssuerConfig) judge {
	t.Helper()
	settings.Name, settings.URL, settings.Audience, settings.CAFile = "corp", issuer.URL, fakeissuer.ClientID, filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(settings.CAFile, issuer.Authority(), 0o600); err != nil {
		t.Fatal(err)
	}
	match := &identify.OIDCMatch{Issuer: "corp", Claims: &identify.ClaimValues{"org": "example"}, Patterns: &identify.ClaimValues{"ref": "refs/heads/*"}}
	d, err := identify.NewDirectory([]identify.Client{{Name: "team", People: &identify.People{Claim: m.name}, Match: []identify.Match{{OIDC: match}}}},
		identify.Options{Issuers: []identify.IssuerConfig{settings}})
	if err != nil {
		t.Fatal(err)
	}
	return func(token string) verdict {
		r := &http.Request{Header: http.Header{"Authorization": {"Bearer " + token}}}
		who, err := d.Identify(t.Context(), r, nil, identify.NewAccepted([]identify.Method{identify.OIDC}))
		if err != nil {
			return verdict{err: err}
		}
		groups, err := who.Groups(d, m.groups)
		return verdict{who.Person, groups, err}
	}
}

// difference is a row of the manual's table.
type difference struct {
	says    string // a part of the refusal
	setting string // of the issuer, with which the token is accepted; "" if there is none
}

func documented(t *testing.T) (all []difference) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/identity-providers.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range regexp.MustCompile("(?m)^\\|[^|]+\\| `([^`]+)` \\| (?:`(\\w+):)?.*\\|$").FindAllStringSubmatch(string(page), -1) {
		all = append(all, difference{row[1], row[2]})
	}
	return all
}

// TestTokensMeanWhatTheyMeanToKubeAPIServer: kuberelay accepts no token that kube-apiserver
// refuses, finds the same name and groups, and refuses others only as the manual says.
func TestTokensMeanWhatTheyMeanToKubeAPIServer(t *testing.T) {
	issuer, differences := fakeissuer.Start(t), documented(t)
	random := rand.New(rand.NewPCG(*seed, 0))
	seen := map[string]int{}
	for _, m := range mappings {
		oracle := kubeAPIServer(t, issuer, m)
		judges := map[bool]judge{
			false: kuberelay(t, issuer, m, identify.IssuerConfig{}),
			true:  kuberelay(t, issuer, m, identify.IssuerConfig{ManagedClaims: []string{"email"}, AuthorizedParties: []string{"*"}, AnyTokenType: true}),
		}
		for n := range *tokens {
			token, odd := randomToken(random, issuer, n)
			want := oracle(token)
			for settings, judge := range judges {
				outcome, wrong := compare(judge(token), want, differences, settings)
				if seen[outcome]++; wrong {
					t.Errorf("seed %d, name in %s, with all settings: %t, a token with %.300s: %s", *seed, m.name, settings, odd, outcome)
				}
			}
		}
	}
	for _, d := range append(differences, difference{says: "both accept"}, difference{says: "both refuse"}) {
		t.Logf("%6d %s", seen[d.says], d.says)
		if seen[d.says] == 0 && !strings.Contains(d.says, "2048") { // the issuer has one key
			t.Errorf("no token had the outcome %q", d.says)
		}
	}
}

// compare names the outcome, and reports whether it is against the manual.
func compare(got, want verdict, differences []difference, settings bool) (outcome string, wrong bool) {
	named := func(groups []string) []string { // no group without a name is passed on
		return slices.DeleteFunc(slices.Clone(groups), func(g string) bool { return g == "" })
	}
	switch {
	case got.err != nil && want.err != nil:
		return "both refuse", false
	case want.err != nil:
		return fmt.Sprintf("kuberelay accepts it, kube-apiserver has %v", want.err), true
	case got.err == nil && (got.name != want.name || !slices.Equal(named(got.groups), named(want.groups))):
		return fmt.Sprintf("it is %q in %q, but to kube-apiserver %q in %q", got.name, got.groups, want.name, want.groups), true
	case got.err == nil:
		return "both accept", false
	}
	for _, d := range differences {
		if strings.Contains(got.err.Error(), d.says) && (d.setting == "" || !settings && strings.Contains(got.err.Error(), d.setting)) {
			return d.says, false
		}
	}
	return fmt.Sprintf("only kuberelay refuses it: %v", got.err), true
}
