package policy

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestAPolicyWithinAnotherAllowsWhatBothDo(t *testing.T) {
	all := []string{"*"}
	p, err := Compile(Config{
		Name: "inner", Flag: "--shop", Rules: []Rule{{Verbs: all, APIGroups: all, Resources: all, Namespaces: []string{"shop"}}},
		Within: []Config{{Name: "outer", Flag: "--get", Rules: []Rule{{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"pods"}}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ verb, namespace, refusal string }{
		{"get", "shop", ""},
		{"delete", "shop", `--get refuses delete on pods in namespace "shop"`},
		{"get", "bank", `--shop refuses get on pods in namespace "bank"`},
	} {
		r, err := Question{Verb: tc.verb, Resource: "pods", Namespace: tc.namespace}.Request()
		if err != nil {
			t.Fatal(err)
		}
		d, allowed := p.Decide(r), tc.refusal == ""
		if d.Allowed != allowed || !allowed && d.Reason() != tc.refusal {
			t.Errorf("%+v: %s", tc, d.Reason())
		}
		if p.Holds(tc.namespace, Rule{Verbs: []string{tc.verb}, APIGroups: []string{""}, Resources: []string{"pods"}}) != allowed {
			t.Errorf("%+v: Holds disagrees", tc)
		}
	}
	left, whole := p.Narrow([]Rule{{Verbs: all, APIGroups: []string{""}, Resources: all}}, "shop")
	if diff := cmp.Diff([]Rule{{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"pods"}}}, left); diff != "" || !whole {
		t.Errorf("whole: %v; %s", whole, diff)
	}
	if got := p.Flags(); got != "--shop --get" {
		t.Errorf("the flags are %q", got)
	}
	if _, err := Compile(Config{Name: "inner", Rules: p.source, Within: []Config{{Name: "empty"}}}); err == nil {
		t.Error("an invalid outer policy is accepted")
	}
}
