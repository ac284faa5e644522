package policy

import (
	"strings"
	"testing"
)

// planInShop is as kuberelay run --only-namespaces=shop,shop-* --read-only --allow-dry-run.
func planInShop(t *testing.T) *Policy {
	t.Helper()
	all := []string{"*"}
	p, err := Compile(Config{
		Name: "p", Flag: "--shop", CreatesNamespaces: true, Rules: []Rule{{Verbs: all, APIGroups: all, Resources: all, Namespaces: []string{"shop", "shop-*"}}},
		Within: []Config{{
			Name: "p", Flag: "--plan", Rules: []Rule{{Verbs: []string{"get", "list"}, APIGroups: all, Resources: all}},
			DryRuns: []Rule{{Verbs: all, APIGroups: all, Resources: all}},
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestOnlyDryRunsThatTheAPIServerHonorsAreAllowed(t *testing.T) {
	const pod, ignored = "/api/v1/namespaces/shop/pods/web", "not known to honor a dry run"
	p := planInShop(t)
	for line, refusal := range map[string]string{
		"PATCH " + pod + "?dryRun=All":            "",
		"PUT " + pod + "/status?a=b&dryRun=%41ll": "",
		"DELETE " + pod:                           "", // its body decides
		"POST /api/v1/namespaces?dryRun=All":      "",
		"POST /api/v1/namespaces":                 "--plan refuses create",
		"PATCH " + pod:                            "--plan refuses patch",
		"PATCH " + pod + "?dryRun=":               "--plan refuses patch",
		"PATCH " + pod + "?dryrun=All":            "--plan refuses patch",
		"PATCH " + pod + "?a=b;dryRun=All":        "--plan refuses patch",
		"PATCH " + pod + "?dryRun=All&dryRun=no":  "--plan refuses patch",
		"GET " + pod + "/exec?dryRun=All":         "--plan refuses create",
		"POST " + pod + "/exec?dryRun=All":        ignored,
		"DELETE " + pod + "/proxy?dryRun=All":     ignored,
		"UPGRADE " + pod + "?dryRun=All":          ignored,
		"POST /metrics?dryRun=All":                "--plan refuses post",

		"POST /api/v1/proxy/namespaces/shop/pods/web?dryRun=All":                                  "--plan refuses create",
		"POST /api/v1/namespaces/shop/serviceaccounts/default/token?dryRun=All":                   ignored,
		"POST /apis/authorization.k8s.io/v1/namespaces/shop/localsubjectaccessreviews?dryRun=All": ignored,
		"POST /api/v1/namespaces/bank/pods?dryRun=All":                                            "--shop refuses create",
	} {
		method, target, _ := strings.Cut(line, " ")
		path, query, _ := strings.Cut(target, "?")
		r, err := Parse(strings.Replace(method, "UPGRADE", "POST", 1), path, query, method == "UPGRADE")
		if err != nil {
			t.Fatal(err)
		}
		if d := p.Decide(&r); d.Allowed != (refusal == "") || !strings.Contains(d.Reason(), refusal) {
			t.Errorf("%s: %s, want %q", line, d.Reason(), refusal)
		}
	}
}

func TestAQuestionIsNotAboutADryRun(t *testing.T) {
	p := planInShop(t)
	for _, q := range []Question{{Verb: "delete", Resource: "pods", Namespace: "shop"}, {Verb: "delete", Resource: "/api/v1/namespaces/shop/pods/web"}} {
		r, err := q.Request()
		if err != nil || p.Decide(r).Allowed || !p.ForDryRuns().Decide(r).Allowed {
			t.Errorf("%+v: %v; %s", q, err, p.Decide(r).Reason())
		}
	}
}

func TestOnlyANamespacedResourceGetsAdviceAboutNamespaces(t *testing.T) {
	p := planInShop(t)
	for _, tc := range []struct {
		path                string
		clusterWide, advice bool
	}{
		{"/api/v1/nodes", false, false},
		{"/apis/longhorn.io/v1beta2/nodes", false, true},
		{"/apis/example.org/v1/tenants", true, false},
	} {
		r, _ := Parse("GET", tc.path, "", false)
		r.ClusterWide = tc.clusterWide
		if d := p.Decide(&r); d.AdvisesNamespace() != tc.advice || strings.Contains(d.Reason(), "--namespace:") != tc.advice {
			t.Errorf("%+v: %s", tc, d.Reason())
		}
	}
	asked, _ := Question{Verb: "list", Resource: "tenants.example.org", Namespace: "shop"}.Request()
	if !p.Decide(asked).Allowed || p.Decide(asked.WithoutNamespace()).Allowed {
		t.Error("the namespace of a question does not decide")
	}
}
