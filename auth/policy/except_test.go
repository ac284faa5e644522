package policy

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// everythingBut is a rule for all verbs on all resources, with exceptions.
func everythingBut(except ...Exception) Rule {
	return Rule{Verbs: list("*"), APIGroups: list("*"), Resources: list("*"), Except: except}
}

func TestCompileRefusesUselessExceptions(t *testing.T) {
	pods := func(e Exception) Rule {
		return Rule{Verbs: list("get", "list"), APIGroups: list(""), Resources: list("pods"), Except: []Exception{e}}
	}
	for want, r := range map[string]Rule{
		"rules[0].except: is empty":                                     everythingBut([]Exception{}...),
		"except[0]: needs verbs, apiGroups or resources":                everythingBut(Exception{}),
		"except[0].verbs: is empty":                                     everythingBut(Exception{Verbs: []string{}, Resources: list("secrets")}),
		"except: is only for rules with resources":                      {Verbs: list("*"), NonResourceURLs: list("*"), Except: []Exception{{Verbs: list("post")}}},
		`except[0].verbs[0]: unknown verb "delet"`:                      everythingBut(Exception{Verbs: list("delet")}),
		`except[0].apiGroups[0]: the group of pods`:                     everythingBut(Exception{APIGroups: list("core")}),
		`except[0].resources[0]: "Secrets" is not a resource`:           everythingBut(Exception{Resources: list("Secrets")}),
		`except[0].verbs[1]: "delete" removes nothing`:                  pods(Exception{Verbs: list("get", "delete")}),
		`except[0].apiGroups[0]: "apps" removes nothing`:                pods(Exception{APIGroups: list("apps")}),
		`except[0].resources[0]: "secrets" removes nothing`:             pods(Exception{Resources: list("secrets")}),
		`"pods/exec" removes nothing, as the rule's resources`:          pods(Exception{Resources: list("pods/exec")}),
		"in the plural: did you mean secrets?":                          everythingBut(Exception{Resources: list("secret")}),
		"in the plural: did you mean networkpolicies?":                  everythingBut(Exception{Resources: list("networkpolicy")}),
		`"deployments" removes nothing, as it is in the group "apps"`:   everythingBut(Exception{APIGroups: list(""), Resources: list("deployments")}),
		"rules[0].except: removes all that the rule allows: make it na": pods(Exception{Resources: list("pods")}),
	} {
		if _, err := Compile(Config{Name: "p", Rules: []Rule{r}}); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("got %v, want only %s", err, want)
		}
	}
	mustCompile(t, everythingBut(Exception{Resources: list("widgets")}, Exception{APIGroups: list("example.org"), Resources: list("secret")}))
}

func TestReasonNamesTheException(t *testing.T) {
	p := mustCompile(t, everythingBut(Exception{Resources: list("secrets")}))
	const want = `rules[0] of policy "read-only" excludes list on secrets, and no other rule allows it`
	if got := p.Decide(mustParse(t, "GET /api/v1/secrets")).Reason(); got != want {
		t.Errorf("got %s", got)
	}
}

func TestHoldsReadsRulesAsRBACDoes(t *testing.T) {
	on := func(verb, group, resource string, names ...string) Rule {
		return Rule{Verbs: list(verb), APIGroups: list(group), Resources: list(resource), ResourceNames: names}
	}
	inA := on("*", "apps", "*")
	inA.Namespaces = list("a")
	reader := everythingBut(Exception{Resources: list("secrets")})
	reader.Verbs = list("get")
	p := mustCompile(t, reader, inA, on("approve", "certificates.k8s.io", "signers", "example.com/*"), Rule{Verbs: list("get"), NonResourceURLs: list("/api/*")})
	many := Rule{Verbs: list("get"), APIGroups: slices.Repeat(list("apps"), 1000), Resources: slices.Repeat(list("pods"), 1000)}
	for _, c := range []struct {
		namespace string
		rule      Rule
		want      bool
	}{
		{"", on("get", "", "pods/log", "web"), true},
		{"", on("get", "", "secrets"), false},
		{"", on("get", "", "*"), false},
		{"", on("*", "", "pods"), false},
		{"a", on("*", "apps", "*/scale"), true},
		{"a", on("use", "apps", "deployments"), true},
		{"b", on("use", "apps", "deployments"), false},
		{"a", on("*", "*", "deployments"), false},
		{"", on("approve", "certificates.k8s.io", "signers", "example.com/*"), true},
		{"", on("approve", "certificates.k8s.io", "signers"), false},
		{"", Rule{Verbs: list("get"), NonResourceURLs: list("/api/v1/*")}, true},
		{"", Rule{Verbs: list("get"), NonResourceURLs: list("*")}, false},
		{"", many, false},
	} {
		if got := p.Holds(c.namespace, c.rule); got != c.want {
			t.Errorf("%q, %.200v: %v", c.namespace, c.rule.Resources[:min(1, len(c.rule.Resources))], got)
		}
	}
}

// What can-i --list shows is allowed, all that is allowed is shown unless the list says otherwise,
// and the rules for a credential allow no less than the policy.
func TestRulesWithoutExceptionsAgreeWithDecisions(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	some := func(words ...string) (chosen []string) {
		for range 1 + random.IntN(2) {
			chosen = append(chosen, words[random.IntN(len(words))])
		}
		return chosen
	}
	verbs, groups := list("get", "delete", "create", "*"), list("", "apps", "*")
	resources := list("pods", "secrets", "pods/log", "deployments", "deployments/scale", "*/scale", "*")
	compared := 0
	for range 2000 {
		e := Exception{some(verbs...), some(groups...), some(resources...)}
		r := Rule{Verbs: some(verbs...), APIGroups: some(groups...), Resources: some(resources...), Except: []Exception{e}}
		p, err := Compile(Config{Name: "p", Rules: []Rule{r}})
		if err != nil {
			continue
		}
		compared++
		listed, whole := p.Narrow([]Rule{everythingBut()}, "a")
		shown, credential := mustCompile(t, listed...), mustCompile(t, r.RBAC()...)
		for _, verb := range verbs[:3] {
			for _, group := range groups[:2] {
				for _, resource := range resources[:5] {
					right := Rule{Verbs: list(verb), APIGroups: list(group), Resources: list(resource)}
					has, is := p.Holds("a", right), shown.Holds("a", right)
					if is && !has || whole && has && !is || has && !credential.Holds("a", right) {
						t.Fatalf("%+v: %s %s.%s: allowed %v, listed %v (whole: %v) in %+v, credential %+v", r, verb, resource, group, has, is, whole, listed, r.RBAC())
					}
				}
			}
		}
	}
	if compared < 100 {
		t.Errorf("only %d rules were valid", compared)
	}
}

func TestEverythingButSecretsListsTheUsualResources(t *testing.T) {
	listed, whole := mustCompile(t, everythingBut(Exception{APIGroups: list(""), Resources: list("secrets")})).Narrow([]Rule{everythingBut()}, "a")
	shown := mustCompile(t, listed...)
	for line, want := range map[string]bool{"GET /api/v1/pods": true, "GET /apis/apps/v1/deployments": true, "GET /api/v1/secrets": false} {
		if shown.Decide(mustParse(t, line)).Allowed != want || whole {
			t.Errorf("%s: want %v, whole is %v: %+v", line, want, whole, listed)
		}
	}
}

func TestBeyondKnowsExceptionsAndSecondVerbs(t *testing.T) {
	secrets, nodes := Exception{APIGroups: list(""), Resources: list("secrets")}, Exception{Verbs: list("delete"), APIGroups: list(""), Resources: list("nodes")}
	roles := func(verbs ...string) Rule {
		return Rule{Verbs: verbs, APIGroups: list("rbac.authorization.k8s.io"), Resources: list("roles")}
	}
	for name, c := range map[string]struct {
		rule, other Rule
		want        []string
	}{
		"the same":          {everythingBut(secrets), everythingBut(secrets), nil},
		"a new exception":   {everythingBut(secrets, nodes), everythingBut(secrets), nil},
		"an exception less": {everythingBut(secrets), everythingBut(secrets, nodes), list("delete nodes")},
		"no exception":      {everythingBut(), everythingBut(secrets), list("do anything with secrets")},
		"a new rule":        {everythingBut(secrets), roles("get"), list("do anything with all resources (with the rule's exceptions)")},
		"every verb":        {roles("*"), roles(resourceVerbs...), list("escalate, bind roles.rbac.authorization.k8s.io")},
	} {
		var got []string
		for _, right := range (Config{Rules: []Rule{c.rule}}).Beyond(Config{Rules: []Rule{c.other}}, 5) {
			got = append(got, right.What)
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got)\n%s", name, diff)
		}
	}
}

func TestBeyondMentionsExceptionsOnlyForListedWildcards(t *testing.T) {
	for _, c := range []struct {
		group     string
		resources []string
		want      string
	}{
		{"", list("*"), "get all resources of the core group in namespace a (with the rule's exceptions)"},
		{"*", list("pods"), "get pods of all groups in namespace a (with the rule's exceptions)"},
		{"", list("secrets", "*"), "get secrets and 1 more in namespace a"},
		{"firewall", list("rules"), "get rules.firewall in namespace a"},
	} {
		rule := Rule{
			Verbs: list("get", "delete"), APIGroups: list(c.group), Resources: c.resources, Namespaces: list("a"),
			Except: []Exception{{Verbs: list("delete")}},
		}
		got := Config{Rules: []Rule{rule}}.Beyond(Config{}, 1)
		if len(got) != 1 || got[0].What != c.want {
			t.Errorf("got %+v, want %q", got, c.want)
		}
	}
}
