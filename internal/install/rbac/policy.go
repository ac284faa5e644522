package rbac

import (
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/policy"
)

// wildcard matches everything in RBAC. It is never printed as a verb, where it would include impersonate.
const wildcard = "*"

// allow adds the RBAC rules for the requests that a policy rule allows. prefix is prepended to each verb:
// "impersonate-on:MODE:", or "" without impersonation.
func (s *ruleSet) allow(r policy.Rule, prefix string) {
	for _, rule := range r.RBAC() {
		namespaces := rule.Namespaces
		if len(namespaces) == 0 || slices.ContainsFunc(namespaces, isPattern) {
			namespaces = []string{""}
		}
		verbs := prefixed(prefix, rule.Verbs)
		if len(verbs) == 0 {
			continue
		}
		for _, namespace := range namespaces {
			s.add(namespace, Rule{
				Groups: rule.APIGroups, Resources: rule.Resources, Names: rule.ResourceNames, URLs: rule.NonResourceURLs,
				Verbs: verbs,
			})
		}
	}
}

// isPattern reports whether a rule's namespace stands for many. RBAC has no patterns, so such a
// rule needs a ClusterRole.
func isPattern(namespace string) bool { return strings.Contains(namespace, wildcard) }

// allowSelfReviews adds what every policy allows: reviews of the user's own permissions.
func (s *ruleSet) allowSelfReviews(prefix string) {
	for _, r := range policy.OwnRightsRules() {
		s.allow(r, prefix)
	}
}

// lookups lists, for a written resource, the resource that kuberelay reads as the client's user to check
// the write. See package writecheck.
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
		return slices.ContainsFunc(list, func(w string) bool { return w == wildcard || slices.Contains(words, w) })
	}
	for _, rule := range r.RBAC() {
		if has(rule.Verbs, "watch") && !has(rule.Verbs, "list") { // a list tells where a watch can resume
			list := rule
			list.Verbs = []string{"list"}
			s.allow(list, prefix)
		}
		readsAll := has(rule.Verbs, "get") && has(rule.Resources, wildcard) && len(rule.Namespaces)+len(rule.ResourceNames) == 0
		if readsAll || !has(rule.Verbs, "create", "update", "patch") {
			continue
		}
		for _, l := range lookups {
			if has(rule.APIGroups, l.group) && has(rule.Resources, l.written) {
				get := policy.Rule{Verbs: []string{"get"}, APIGroups: []string{l.group}, Resources: []string{l.read}}
				if l.read != "clusterroles" {
					get.Namespaces = rule.Namespaces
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
			continue // the API server checks this verb for the impersonated user, not for the credential
		}
		if verb = prefix + verb; !slices.Contains(all, verb) {
			all = append(all, verb)
		}
	}
	return all
}
