package policy

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestNarrowLeavesWhatBothAllow(t *testing.T) {
	on := func(verbs, groups, resources, names []string) Rule {
		return Rule{Verbs: verbs, APIGroups: groups, Resources: resources, ResourceNames: names}
	}
	list := func(words ...string) []string { return words }
	all, core, read := list("*"), list(""), list("get", "list", "watch")
	admin := []Rule{on(all, all, all, nil), {Verbs: all, NonResourceURLs: all}}
	own := []Rule{
		on(list("create"), list("authorization.k8s.io"), list("selfsubjectaccessreviews", "selfsubjectrulesreviews"), nil),
		on(list("create"), list("authentication.k8s.io"), list("selfsubjectreviews"), nil),
	}
	for name, c := range map[string]struct {
		policy  []Rule
		cluster []Rule
		want    []Rule // besides own, if the cluster allows everything
		partly  bool
	}{
		"everything": {admin, admin, admin, false},
		"an administrator may read": {[]Rule{on(read, all, all, nil), {Verbs: list("get"), NonResourceURLs: list("/api", "/api/*")}}, admin,
			[]Rule{on(read, all, all, nil), {Verbs: list("get"), NonResourceURLs: list("/api", "/api/*")}}, false},
		"everything that a reader may": {admin, []Rule{on(read, core, list("pods", "pods/log"), nil), {Verbs: list("get"), NonResourceURLs: list("/healthz")}},
			[]Rule{on(read, core, list("pods", "pods/log"), nil), {Verbs: list("get"), NonResourceURLs: list("/healthz")}}, false},
		"some of each": {[]Rule{on(list("get", "delete"), list("", "apps"), list("pods", "*/scale"), nil)},
			[]Rule{on(list("get", "list"), list("apps", "batch"), list("deployments", "deployments/scale", "pods"), nil)},
			[]Rule{on(list("get"), list("apps"), list("deployments/scale", "pods"), nil)}, false},
		"nothing in common": {[]Rule{on(read, core, list("pods"), nil), {Verbs: read[:1], NonResourceURLs: list("/version")}},
			[]Rule{on(list("delete"), core, list("pods"), nil), on(read, list("apps"), list("pods"), nil), on(read, core, list("secrets", "pods/log"), nil), {Verbs: list("get"), NonResourceURLs: list("/api/*")}}, nil, false},
		"names of one":  {[]Rule{on(read, core, all, list("a", "b"))}, []Rule{on(read, core, list("pods"), nil)}, []Rule{on(read, core, list("pods"), list("a", "b"))}, false},
		"names of both": {[]Rule{on(read, core, all, list("a", "b"))}, []Rule{on(read, core, list("pods"), list("b", "c")), on(read, core, list("secrets"), list("c"))}, []Rule{on(read, core, list("pods"), list("b"))}, false},
		"impersonation": {[]Rule{on(read, core, list("pods"), nil)}, []Rule{on(list("impersonate", "use"), core, list("serviceaccounts"), nil), on(list("impersonate:user-info", "impersonate-on:user-info:list"), all, all, nil)},
			[]Rule{on(list("use"), core, list("serviceaccounts"), nil)}, false},
		"verbs without requests": {[]Rule{on(read, core, list("pods"), nil)}, []Rule{on(list("use", "bind", "get"), all, list("clusterroles"), nil)}, []Rule{on(list("use"), all, list("clusterroles"), nil)}, false},
		"the namespace, and another": {[]Rule{
			{Verbs: read, APIGroups: core, Resources: list("pods"), Namespaces: list("team-a")},
			{Verbs: all, APIGroups: core, Resources: list("secrets"), Namespaces: list("team-b")},
			{Verbs: read, APIGroups: core, Resources: list("services"), Namespaces: all},
		}, []Rule{on(all, core, all, nil)}, []Rule{on(read, core, list("pods"), nil), on(read, core, list("services"), nil)}, false},
		"a namespace counts as in itself": {[]Rule{{Verbs: read, APIGroups: core, Resources: list("namespaces", "pods"), Namespaces: list("team-a")}},
			[]Rule{on(all, core, all, nil)}, []Rule{on(list("get"), core, list("namespaces"), list("team-a")), on(read, core, list("pods"), nil)}, false},
		"a shell needs create": {[]Rule{on(list("create"), core, list("pods/exec"), nil), on(list("get"), core, list("pods/attach"), nil)},
			[]Rule{on(all, core, all, nil)}, []Rule{on(list("get", "create"), core, list("pods/exec"), nil)}, false},
		"reading a token needs create": {[]Rule{on(list("get", "delete"), core, list("serviceaccounts/token", "serviceaccounts"), nil)}, []Rule{on(all, core, all, nil)},
			[]Rule{on(list("delete"), core, list("serviceaccounts/token"), nil), on(list("get", "delete"), core, list("serviceaccounts"), nil)}, false},
		"all subresources that are known":     {[]Rule{on(list("get"), core, list("services/*"), nil)}, []Rule{on(all, core, all, nil)}, []Rule{on(list("get"), core, list("services/status"), nil)}, false},
		"all subresources that are not known": {[]Rule{on(list("get"), all, list("widgets/*"), nil)}, []Rule{on(all, core, all, nil)}, []Rule{on(list("get"), core, list("widgets/scale", "widgets/status"), nil)}, true},
		"one rule twice":                      {[]Rule{on(read, core, list("pods"), nil), on(read, core, all, nil)}, []Rule{on(read, core, list("pods"), nil)}, []Rule{on(read, core, list("pods"), nil)}, false},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := Compile(Config{Name: "p", Rules: c.policy})
			if err != nil {
				t.Fatal(err)
			}
			got, whole := p.Narrow(c.cluster, "team-a")
			if cmp.Equal(c.cluster, admin) {
				c.want = append(c.want[:1:1], append(own, c.want[1:]...)...)
			}
			if diff := cmp.Diff(c.want, got); diff != "" || whole == c.partly {
				t.Errorf("whole: %v (-want +got)\n%s", whole, diff)
			}
		})
	}
}
