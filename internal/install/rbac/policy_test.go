package rbac

import (
	"fmt"
	"testing"

	"github.com/kuberelay/kuberelay/auth/policy"
)

func TestRolesCoverTheLookupsOfARule(t *testing.T) {
	for verb, want := range map[string]string{
		"create": "map[:[[clusterroles] [on:get]] team:[[roles] [on:get]]]",
		"watch":  "map[team:[[rolebindings] [on:list]]]",
		"delete": "map[]",
	} {
		s, got := ruleSet{}, map[string][][]string{}
		s.allowLookups(policy.Rule{Verbs: []string{verb}, APIGroups: []string{rbacGroup}, Resources: []string{"rolebindings"}, Namespaces: []string{"team"}}, "on:")
		for namespace, rules := range s {
			for _, r := range rules {
				got[namespace] = append(got[namespace], r.Resources, r.Verbs)
			}
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s: got %v, want %s", verb, got, want)
		}
	}
}
