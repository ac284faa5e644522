//go:build slow

package daemon_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// presented is a provider's token with some other claims, and the user and groups as whom the
// cluster is called; "" if the token is refused.
type presented struct{ claims, as string }

// providers has, by the heading of its recipe, the claims of a provider's typical token.
var providers = map[string]struct {
	claims string
	tokens []presented
}{
	"Identity providers": {
		`{"aud":"kuberelay","sub":"7f3a","email":"ann@example.org","email_verified":true,"groups":["engineering"]}`,
		[]presented{{`{}`, "ann@example.org staff"}, {`{"groups":["sales"]}`, ""}},
	},
	"Entra ID": {
		`{"aud":"APPLICATION-ID","sub":"AAAAAAAAAAAAAAAAAAAAAIkz","oid":"00000000-0000-0000-66f3-3332eca7ea81","tid":"TENANT-ID","ver":"2.0",
		"name":"Ann Lee","preferred_username":"ann@example.org","email":"ann@example.org","roles":["engineering","team-a"],"uti":"fqiBqXLP"}`,
		[]presented{
			{`{}`, "entra:00000000-0000-0000-66f3-3332eca7ea81 entra:team-a"},
			{`{"_claim_names":{"groups":"src1"},"_claim_sources":{"src1":{"endpoint":"https://graph.test/getMemberObjects"}}}`, "entra:00000000-0000-0000-66f3-3332eca7ea81 entra:team-a"},
			{`{"roles":null,"idp":"live.com"}`, ""}, {`{"aud":"another-application"}`, ""},
		},
	},
	"Okta": {
		`{"aud":"CLIENT-ID","sub":"00uid4BxXw6I6TV4m0g3","ver":1,"amr":["pwd"],"idp":"00o1","email":"ann@example.org","preferred_username":"ann@example.org",
		"groups":["Everyone","engineering","team-a"]}`,
		[]presented{{`{}`, "okta:ann@example.org okta:team-a"}, {`{"groups":["Everyone"]}`, ""}, {`{"email_verified":false}`, ""}},
	},
	"Google": {
		`{"aud":"CLIENT-ID.apps.googleusercontent.com","azp":"CLIENT-ID.apps.googleusercontent.com","sub":"110169484474386276334","hd":"example.org",
		"email":"ann@example.org","email_verified":true}`,
		[]presented{
			{`{}`, "ann@example.org staff"}, {`{"hd":null}`, ""}, {`{"hd":"example.com","email":"eve@example.com"}`, ""},
			{`{"aud":"kuberelay","azp":"1042","sub":"1042","hd":null,"email":"backup@example.iam.gserviceaccount.com"}`, "backup"},
			{`{"aud":"kuberelay","azp":"666","sub":"666","hd":null,"email":"backup@stranger.iam.gserviceaccount.com"}`, ""},
		},
	},
	"Keycloak": {
		`{"aud":"kuberelay","azp":"kuberelay","typ":"ID","sub":"f1c2","preferred_username":"ann","email_verified":false,
		"realm_access":{"roles":["offline_access","engineering","team-a"]},"resource_access":{"account":{"roles":["view-profile"]}}}`,
		[]presented{{`{}`, "corp:ann corp:team-a"}, {`{"realm_access":{"roles":["offline_access"]},"resource_access":{"shop":{"roles":["engineering"]}}}`, ""}},
	},
	"Dex": {
		`{"aud":"kuberelay","sub":"CgNhbm4SBGxkYXA","email":"ann@example.org","email_verified":true,"groups":["engineering","team-a"],
		"federated_claims":{"connector_id":"ldap","user_id":"ann"}}`,
		[]presented{
			{`{}`, "dex:ann@example.org dex:team-a"}, {`{"aud":["kuberelay","dashboard"],"azp":"dashboard"}`, "dex:ann@example.org dex:team-a"},
			{`{"azp":"wiki"}`, ""}, {`{"federated_claims":{"connector_id":"github","user_id":"666"}}`, ""},
		},
	},
	"JumpCloud": {
		`{"aud":["CLIENT-ID"],"sub":"5f1b","username":"ann","email":"ann@example.org","email_verified":"true","memberOf":"engineering"}`,
		[]presented{{`{}`, "corp:ann"}, {`{"memberOf":["engineering","team-a"]}`, "corp:ann corp:team-a"}, {`{"memberOf":"sales"}`, ""}},
	},
	"GitHub Actions": {
		`{"aud":"kuberelay","sub":"repo:example/shop:ref:refs/heads/main","repository":"example/shop","repository_id":"74","repository_owner":"example",
		"repository_owner_id":"65","ref":"refs/heads/main","ref_type":"branch","event_name":"push","actor":"ann"}`,
		[]presented{
			{`{}`, "shop-deploy"}, {`{"sub":"repo:example@65/shop@74:ref:refs/tags/v1.2","ref":"refs/tags/v1.2","ref_type":"tag"}`, "shop-deploy"},
			{`{"sub":"repo:example/shop:pull_request","ref":"refs/pull/7/merge"}`, ""},
			{`{"sub":"repo:stranger/shop:ref:refs/heads/main","repository":"stranger/shop","repository_id":"666"}`, ""},
		},
	},
	"GitLab CI": {
		`{"aud":"kuberelay","sub":"project_path:example/shop:ref_type:branch:ref:main","namespace_id":"72","project_id":"20","project_path":"example/shop",
		"ref":"main","ref_type":"branch","ref_path":"refs/heads/main","ref_protected":"true","runner_id":1,"user_identities":[{"provider":"github"}]}`,
		[]presented{{`{}`, "shop-deploy"}, {`{"ref_type":"tag","ref_path":"refs/tags/main"}`, ""}, {`{"project_id":"666","project_path":"stranger/shop"}`, ""}},
	},
}

func TestTheLogSaysWhyAnIDTokenIsRefused(t *testing.T) {
	t.Parallel()
	issuer := fakeissuer.Start(t)
	r := serveWith(t, issuer, recipes(t)["Entra ID"])
	for want, roles := range map[string]any{
		`roles ["sales"]; client "engineering" needs roles "engineering"`: []string{"sales"},
		"longer than 32 KiB":   slices.Repeat([]string{"engineering"}, 2000),
		"more than 500 groups": append(manyTeams(501), "engineering"),
	} {
		got := r.Do("GET", testdaemon.Pods+"/p", "", "Authorization", "Bearer "+issuer.IDToken(map[string]any{"aud": "APPLICATION-ID", "oid": "1", "roles": roles}))
		logged := fmt.Sprint(r.Logs.FilterMessage("cannot authenticate clients").All())
		if got.Code != 401 || !strings.Contains(logged, want) || strings.Contains(logged, fakeissuer.Canary) {
			t.Errorf("%d, and the log has %s; want %s", got.Code, logged, want)
		}
	}
}

func manyTeams(n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprint("team-", i))
	}
	return all
}

// recipes returns the configurations in the manual's page by their headings. They are checked as
// they are written, which contacts no issuer.
func recipes(t *testing.T) map[string]*config.Configuration {
	t.Helper()
	page, err := os.ReadFile("../docs/identity-providers.md")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]*config.Configuration{}
	for section := range strings.SplitSeq("\n"+string(page), "\n#") {
		heading, text, _ := strings.Cut(strings.TrimLeft(section, "# "), "\n")
		_, recipe, found := strings.Cut(text, "```yaml\n")
		if !found {
			continue
		}
		recipe, _, _ = strings.Cut(recipe, "```")
		if all[heading], err = config.Parse([]byte(recipe+`apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: /k}}]
credentials: [{name: prod, tokenFile: /t}]
policies: [{name: read-only, rules: [{verbs: [get], nonResourceURLs: ["*"]}]}, {name: deploy, rules: [{verbs: [get], nonResourceURLs: ["*"]}]}]
listeners: [{name: l, address: "127.0.0.1:1", mode: shared, cluster: prod, identify: [oidc], tls: {certFile: /c, keyFile: /k}}]
`), heading); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// serveWith serves a configuration's clients, with a fake in the place of each of its issuers.
func serveWith(t *testing.T, issuer *fakeissuer.Issuer, recipe *config.Configuration) *testdaemon.Shared {
	t.Helper()
	return testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Listeners[0].Identify = []identify.Method{identify.OIDC}
		for _, i := range recipe.Issuers {
			i.URL, i.CAFile = issuer.URL, r.File("issuer.crt", string(issuer.Authority()))
			cfg.Issuers = append(cfg.Issuers, i)
		}
		for _, c := range recipe.Clients {
			c.Grants = []config.Grant{{Cluster: "test", Credential: "broker", Policy: "all", Impersonate: c.Grants[0].Impersonate}}
			cfg.Clients = append(cfg.Clients, c)
		}
	})
}

func TestRecipesServeTheirProvidersPeopleAndRefuseStrangers(t *testing.T) {
	t.Parallel()
	all := recipes(t)
	if diff := cmp.Diff(slices.Sorted(maps.Keys(providers)), slices.Sorted(maps.Keys(all))); diff != "" {
		t.Fatalf("recipes (-tested +written):\n%s", diff)
	}
	for name, provider := range providers {
		t.Run(name, func(t *testing.T) {
			issuer := fakeissuer.Start(t)
			r := serveWith(t, issuer, all[name])
			for n, p := range provider.tokens {
				now := time.Now().Unix()
				claims := map[string]any{"iss": issuer.URL, "iat": now, "nbf": now, "exp": now + 300}
				for _, text := range []string{provider.claims, p.claims} {
					if err := json.Unmarshal([]byte(text), &claims); err != nil {
						t.Fatal(err)
					}
				}
				maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
				mark := string(rune('a' + n))
				got := r.Do("GET", testdaemon.Pods+"/p", "", "Authorization", "Bearer "+issuer.Sign("JWT", claims), testdaemon.MarkHeader, mark)
				as := ""
				if got.Code == 200 {
					arrived := r.One(mark).Header
					as = strings.Join(slices.Concat(arrived["Impersonate-User"], arrived["Impersonate-Group"]), " ")
				}
				if as != p.as || p.as == "" && got.Code != 401 {
					t.Errorf("%s: %d as %q, want %q: %s", p.claims, got.Code, as, p.as, got.Body)
				}
			}
		})
	}
}

func TestTheConfigurationInConceptsIsValid(t *testing.T) {
	page, err := os.ReadFile("../docs/concepts.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(page), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	if _, err := config.Parse([]byte(example), "docs/concepts.md"); err != nil {
		t.Error(err)
	}
}
