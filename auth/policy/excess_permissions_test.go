package policy

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestBeyondSaysWhatAnotherPolicyDoesNotAllow(t *testing.T) {
	list := func(words ...string) []string { return words }
	all, core, read := list("*"), list(""), list("get", "list", "watch")
	for name, c := range map[string]struct {
		rules, others []Rule
		want          []string // without the rule
	}{
		"the same": {[]Rule{{Verbs: read, APIGroups: core, Resources: list("pods")}}, []Rule{{Verbs: list("watch", "list", "get"), APIGroups: all, Resources: all}}, nil},
		"a verb": {[]Rule{{Verbs: list("get", "delete"), APIGroups: list("", "apps"), Resources: list("pods", "deployments/scale")}}, []Rule{{Verbs: read, APIGroups: all, Resources: all}},
			list("delete pods, deployments.apps/scale")},
		"other verbs of each": {[]Rule{{Verbs: list("get", "delete"), APIGroups: core, Resources: list("pods", "secrets")}}, []Rule{{Verbs: read, APIGroups: core, Resources: list("pods")}},
			list("delete pods", "get, delete secrets")},
		"everything": {[]Rule{{Verbs: all, APIGroups: all, Resources: all}, {Verbs: all, NonResourceURLs: list("/metrics")}}, nil, list("do anything with all resources", "do anything with /metrics")},
		"a part of everything": {[]Rule{{Verbs: list("get"), APIGroups: all, Resources: all}, {Verbs: list("get"), APIGroups: list("apps"), Resources: all}, {Verbs: list("get"), APIGroups: all, Resources: list("pods")}},
			[]Rule{{Verbs: read, APIGroups: core, Resources: all}}, list("get all resources", "get all resources of apps", "get pods of all groups")},
		"subresources": {[]Rule{{Verbs: list("get"), APIGroups: core, Resources: list("pods/log", "pods/*", "*/status", "services/proxy")}}, []Rule{{Verbs: read, APIGroups: core, Resources: list("pods/*")}},
			list("get */status, services/proxy")},
		"a namespace": {[]Rule{{Verbs: read, APIGroups: core, Resources: list("pods"), Namespaces: list("a", "b")}}, []Rule{{Verbs: read, APIGroups: core, Resources: list("pods"), Namespaces: list("b", "c")}},
			list("get, list, watch pods in namespace a")},
		"all namespaces":     {[]Rule{{Verbs: list("get"), APIGroups: core, Resources: list("pods")}}, []Rule{{Verbs: list("get"), APIGroups: core, Resources: list("pods"), Namespaces: all}}, list("get pods")},
		"a namespace of all": {[]Rule{{Verbs: list("get"), APIGroups: core, Resources: list("pods"), Namespaces: list("a")}}, []Rule{{Verbs: list("get"), APIGroups: core, Resources: list("pods"), Namespaces: all}}, nil},
		"a name": {[]Rule{{Verbs: list("get"), APIGroups: core, Resources: list("secrets"), ResourceNames: list("a", "b")}}, []Rule{{Verbs: list("get"), APIGroups: core, Resources: list("secrets"), ResourceNames: list("a")}},
			list("get secrets named a, b")},
		"many":                {[]Rule{{Verbs: list("get"), APIGroups: core, Resources: list("a", "b", "c", "d", "e", "f", "secrets")}}, nil, list("get secrets, a, b, c, d and 2 more")},
		"every verb is named": {[]Rule{{Verbs: list("get", "list", "watch", "create", "update", "patch", "delete"), APIGroups: core, Resources: list("pods")}}, nil, list("get, list, watch, create, update, patch, delete pods")},
		"groups that Kubernetes does not have": {[]Rule{{Verbs: list("get"), APIGroups: list("", "apps", "example.org"), Resources: list("pods", "widgets")}}, nil,
			list("get pods, widgets, widgets.apps, pods.example.org, widgets.example.org")},
		"paths": {[]Rule{{Verbs: list("get"), NonResourceURLs: list("/api/v1", "/version", "/healthz/*")}}, []Rule{{Verbs: list("get"), NonResourceURLs: list("/api/*", "/healthz")}},
			list("get /healthz/*, /version")},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			for i := range c.rules {
				for _, right := range c.rules[i].beyond(newRuleIndex(c.others), 5) {
					got = append(got, right.What)
				}
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
		})
	}
	ops := Config{Name: "ops", Rules: []Rule{{Verbs: read, APIGroups: core, Resources: list("pods")}, {Verbs: list("delete"), APIGroups: core, Resources: list("pods")}}}
	if got := ops.Beyond(Config{Rules: ops.Rules[:1]}, 5); !slices.Equal(got, []Right{{What: "delete pods", Rule: 1}}) {
		t.Errorf("beyond one of two rules: %+v", got)
	}
	ops.Rules = append(ops.Rules, Rule{Verbs: read, APIGroups: core, Resources: list("secrets")})
	if got := ops.Beyond(Config{}, 5); len(got) != 3 || got[0].What != "get, list, watch secrets" || got[0].Rule != 2 {
		t.Errorf("secrets are not first: %+v", got)
	}
}
