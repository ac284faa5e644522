package rbac

import (
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/policy"
)

// every is RBAC's word for everything. As a verb it would include impersonate, and so is never
// printed.
const every = "*"

// allow adds what API servers ask for when a client does what a rule allows. The verbs have the
// prefix of a mode, or none.
func (s *ruleSet) allow(r policy.Rule, prefix string) {
	for _, seen := range r.RBAC() {
		namespaces := seen.Namespaces
		if len(namespaces) == 0 || slices.ContainsFunc(namespaces, isPattern) {
			namespaces = []string{""}
		}
		verbs := prefixed(prefix, seen.Verbs)
		if len(verbs) == 0 {
			continue
		}
		for _, namespace := range namespaces {
			s.add(namespace, Rule{Groups: seen.APIGroups, Resources: seen.Resources, Names: seen.ResourceNames, URLs: seen.NonResourceURLs, Verbs: verbs})
		}
	}
}

// isPattern reports whether a rule's namespace stands for many. RBAC has no patterns, so such a
// rule needs a ClusterRole.
func isPattern(namespace string) bool { return strings.Contains(namespace, every) }

// allowOwnRights adds what every policy allows: to ask for one's own rights.
func (s *ruleSet) allowOwnRights(prefix string) {
	for _, r := range policy.OwnRightsRules() {
		s.allow(r, prefix)
	}
}

// lookups are the objects that kuberelay reads as a client's user, to check a write of another.
// See package writecheck.
var lookups = []struct{ group, written, read string }{
	{rbacGroup, "rolebindings", "roles"},
	{rbacGroup, "rolebindings", "clusterroles"},
	{rbacGroup, "clusterrolebindings", "clusterroles"},
	{rbacGroup, "clusterroles", "clusterroles"},
	{"resource.k8s.io", "resourceclaims/status", "resourceclaims/status"},
	{"resource.k8s.io", "*/status", "resourceclaims/status"},
}

// allowLookups adds the requests that kuberelay itself sends when a client does what a rule allows.
func (s *ruleSet) allowLookups(r policy.Rule, prefix string) {
	has := func(list []string, words ...string) bool {
		return slices.ContainsFunc(list, func(w string) bool { return w == every || slices.Contains(words, w) })
	}
	for _, seen := range r.RBAC() {
		if has(seen.Verbs, "watch") && !has(seen.Verbs, "list") { // a list tells where a watch can resume
			list := seen
			list.Verbs = []string{"list"}
			s.allow(list, prefix)
		}
		readsAll := has(seen.Verbs, "get") && has(seen.Resources, every) && len(seen.Namespaces)+len(seen.ResourceNames) == 0
		if readsAll || !has(seen.Verbs, "create", "update", "patch") {
			continue
		}
		for _, l := range lookups {
			if has(seen.APIGroups, l.group) && has(seen.Resources, l.written) {
				get := policy.Rule{Verbs: []string{"get"}, APIGroups: []string{l.group}, Resources: []string{l.read}}
				if l.read != "clusterroles" {
					get.Namespaces = seen.Namespaces
				}
				s.allow(get, prefix)
			}
		}
	}
}

func prefixed(prefix string, verbs []string) []string {
	all := make([]string, 0, len(verbs))
	for _, verb := range verbs {
		if prefix != "" && policy.SecondVerb(verb) {
			continue // asked of the impersonated user, not of the credential
		}
		if verb = prefix + verb; !slices.Contains(all, verb) {
			all = append(all, verb)
		}
	}
	return all
}
