package policy

import (
	"slices"
	"strings"
	"testing"
)

// inNamespaces returns a policy that allows reading all core resources in some namespaces.
func inNamespaces(t *testing.T, namespaces string, more ...Rule) (Config, *Policy) {
	t.Helper()
	read := Rule{Verbs: []string{"get", "list", "watch"}, APIGroups: []string{""}, Resources: []string{"*"}, Namespaces: strings.Fields(namespaces)}
	if namespaces == "" {
		read.Namespaces = nil
	}
	c := Config{Name: "p", Rules: append([]Rule{read}, more...)}
	p, err := Compile(c)
	if err != nil {
		t.Fatal(err)
	}
	return c, p
}

func decideGet(t *testing.T, p *Policy, target string) Decision {
	t.Helper()
	path, query, _ := strings.Cut(target, "?")
	r, err := Parse("GET", path, query, false)
	if err != nil {
		t.Fatal(err)
	}
	return p.Decide(&r)
}

func TestPatternsMatchWholeNamespaces(t *testing.T) {
	for _, namespaces := range []string{"shop team-a-* *-dev", "a b c d e f g shop team-a-* *-dev"} {
		_, p := inNamespaces(t, namespaces)
		for namespace, want := range map[string]bool{
			"shop": true, "team-a-web": true, "x-dev": true, "shop-2": false, "team-a": false, "team-ab": false, "my-team-a-web": false, "x-dev-2": false,
		} {
			if got := decideGet(t, p, "/api/v1/namespaces/"+namespace+"/pods").Allowed; got != want {
				t.Errorf("%s allow %s: %t, want %t", namespaces, namespace, got, want)
			}
			all := Rule{Verbs: []string{"*"}, APIGroups: []string{""}, Resources: []string{"pods"}}
			if left, _ := p.Narrow([]Rule{all}, namespace); (len(left) > 0) != want {
				t.Errorf("%s leave %v in %s", namespaces, left, namespace)
			}
		}
	}
	for _, text := range []string{"", "**", "Team-*", "team-?", "team-[ab]", "-*", "a,b", "a b"} {
		if CheckNamespace(text) == nil {
			t.Errorf("%q is accepted as a namespace", text)
		}
	}
}

func TestAPatternIsBeyondWhatDoesNotCoverIt(t *testing.T) {
	for _, c := range []struct{ mine, other, want string }{
		{"team-a-web team-a-db-*", "team-a-*", ""},
		{"team-*", "*", ""},
		{"team-*", "team-a-* team-b", "team-*"},
		{"*-dev shop", "team-* shop", "*-dev"},
	} {
		mine, _ := inNamespaces(t, c.mine)
		other, _ := inNamespaces(t, c.other)
		got := ""
		for _, right := range mine.Beyond(other, 10) {
			_, got, _ = strings.Cut(right.What, " in namespace ")
		}
		if got != c.want {
			t.Errorf("%s beyond %s: %q, want %q", c.mine, c.other, got, c.want)
		}
	}
}

func TestARefusedListOfAllNamespacesNamesThoseToTry(t *testing.T) {
	_, p := inNamespaces(t, "shop-web shop-* bank", Rule{Verbs: []string{"list"}, APIGroups: []string{""}, Resources: []string{"pods"}, Namespaces: []string{"lab"}})
	for target, want := range map[string]string{
		"/api/v1/pods":                  "list on pods in all namespaces; try one of these with --namespace: bank, lab, shop-*",
		"/api/v1/pods?watch=1":          "watch on pods in all namespaces; try one of these with --namespace: bank, shop-*",
		"/api/v1/nodes":                 "list on nodes",
		"/api/v1/namespaces":            "list on namespaces",
		"/apis/apps/v1/deployments":     "list on deployments.apps",
		"/api/v1/namespaces/other/pods": `list on pods in namespace "other"`,
	} {
		if d := decideGet(t, p, target); d.Allowed || !strings.HasSuffix(d.Reason(), want) {
			t.Errorf("%s: %s, want a refusal that ends in %s", target, d.Reason(), want)
		}
	}
}

func TestANamespaceListAllowsNothingElse(t *testing.T) {
	_, plain := inNamespaces(t, "shop-web shop-* bank")
	p := plain.WithNamespaceList()
	if got := p.Namespaces(); !slices.Equal(got, []string{"bank", "shop-*"}) || !p.HasNamespaceList() || plain.HasNamespaceList() {
		t.Errorf("the namespaces are %v, or the original policy has changed", got)
	}
	for target, want := range map[string]int{
		"/api/v1/namespaces": OwnNamespaces, "/api/v1/namespaces?watch=1": OwnNamespaces, "/api/v1/watch/namespaces": OwnNamespaces,
		"/api/v1/namespaces?fieldSelector=metadata.name%3Dother": OwnNamespaces,
		"/api/v1/namespaces/bank":                                0, "/api/v1/namespaces/other": -1, "/api/v1/watch/namespaces/other": -1,
		"/apis/example.com/v1/namespaces": -1, "/api/v1/pods": -1,
	} {
		if d := decideGet(t, p, target); d.Rule != want || d.Allowed != (want != -1) || strings.Contains(d.Reason(), "listNamespaces") != (want == OwnNamespaces) {
			t.Errorf("%s: rule %d (%s), want %d", target, d.Rule, d.Reason(), want)
		}
	}
	if socket, _ := Parse("GET", "/api/v1/namespaces", "watch=1", true); p.Decide(&socket).Allowed {
		t.Error("a watch over WebSocket is allowed")
	}
	if p.Holds("", NamespaceListRule()) {
		t.Error("the policy could grant the whole list to others")
	}
	if left, _ := p.Narrow([]Rule{NamespaceListRule()}, "other"); len(left) != 1 {
		t.Errorf("the rules are %v, want the list of namespaces", left)
	}
	if _, everywhere := inNamespaces(t, ""); decideGet(t, everywhere.WithNamespaceList(), "/api/v1/namespaces").Rule != 0 {
		t.Error("a policy without namespaces has lost the list that its rule allows")
	}
}

// A server-side apply creates a namespace with a PATCH, whose path is inside that namespace.
func TestAPatternDoesNotAllowCreatingNamespaces(t *testing.T) {
	all := []string{"*"}
	for namespaces, want := range map[string]bool{"shop-*": false, "*": false, "shop-* shop-eu": true, "": true} {
		r := Rule{Verbs: all, APIGroups: all, Resources: all}
		if namespaces != "" {
			r.Namespaces = strings.Fields(namespaces)
		}
		_, p := inNamespaces(t, "other", r)
		holds := func(verb, resource string) bool {
			return p.Holds("shop-eu", Rule{Verbs: []string{verb}, APIGroups: []string{""}, Resources: []string{resource}, ResourceNames: []string{"shop-eu"}})
		}
		if got := holds("create", "namespaces"); got != want {
			t.Errorf("%q allow creating shop-eu: %t, want %t", namespaces, got, want)
		}
		if !holds("patch", "namespaces") || !holds("create", "pods") {
			t.Errorf("%q do not allow changing shop-eu, or creating a pod in it", namespaces)
		}
	}
}

// kubectl auth can-i sends its context's namespace with every question.
func TestQuestionsAboutClusterWideResourcesHaveNoNamespace(t *testing.T) {
	all := []string{"*"}
	_, p := inNamespaces(t, "shop", Rule{Verbs: all, APIGroups: all, Resources: all, Namespaces: []string{"shop"}})
	for question, want := range map[string]bool{
		"delete nodes": false, "create clusterroles.rbac.authorization.k8s.io": false, "list nodes.metrics.k8s.io": false,
		"delete pods": true, "delete nodes.longhorn.io": true, "bind clusterroles.rbac.authorization.k8s.io": true,
	} {
		verb, resource, _ := strings.Cut(question, " ")
		r, err := Question{Verb: verb, Resource: resource, Namespace: "shop"}.Request()
		if err != nil {
			t.Fatal(err)
		}
		if d := p.Decide(r); d.Allowed != want {
			t.Errorf("%s: %s", question, d.Reason())
		}
	}
}
