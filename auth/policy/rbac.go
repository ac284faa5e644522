package policy

import (
	"slices"
	"strings"
)

var (
	resourceVerbs = []string{"get", "list", "watch", create, "update", "patch", "delete", "deletecollection"}
	urlVerbs      = []string{"get", "head", "post", "put", "patch", "delete", "options"}
)

// subresources lists the subresources of those built-in resources that have more than status and
// scale. The list is needed because RBAC cannot express pods/*.
var subresources = map[string][]string{
	"pods": {
		"attach", "binding", "dynamic", "ephemeralcontainers", "eviction", "exec", "log", "portforward", "proxy", "resize", "status",
	},
	"services":                   {"proxy", "status"},
	"nodes":                      {"proxy", "status"},
	"namespaces":                 {"finalize", "status"},
	"serviceaccounts":            {"token"},
	"certificatesigningrequests": {"approval", "status"},
}

// OwnRightsRules are rules for what every policy allows, see [OwnRights].
func OwnRightsRules() []Rule {
	return []Rule{
		{
			Verbs: []string{create}, APIGroups: []string{"authorization.k8s.io"},
			Resources: []string{"selfsubjectaccessreviews", "selfsubjectrulesreviews"},
		},
		{Verbs: []string{create}, APIGroups: []string{"authentication.k8s.io"}, Resources: []string{"selfsubjectreviews"}},
	}
}

// RBAC returns rules with which the cluster's RBAC allows the same as r. Their Namespaces are left
// unchanged. They allow more than r if an exception removes a part of a "*", which RBAC cannot
// express.
func (r Rule) RBAC() (all []Rule) {
	parts, _ := r.withoutExceptions(false)
	for _, part := range parts {
		// Another rule may allow create where this one does not.
		all = append(all, part.rbac(func(string) bool { return true })...)
	}
	return all
}

// rbac is like [Rule.RBAC], but leaves the exceptions unchanged. creates reports whether the policy
// allows create on a resource. Where it does not, verbs that also need create are left out.
func (r Rule) rbac(creates func(resource string) bool) (all []Rule) {
	if len(r.NonResourceURLs) > 0 {
		// For a non-resource URL, create only allows an upgrade. The API server never sees that verb.
		r.Verbs = slices.DeleteFunc(expandVerbs(r.Verbs, urlVerbs), func(verb string) bool { return verb == create })
		if len(r.Verbs) == 0 {
			return nil
		}
		return []Rule{r}
	}
	add := func(resource string, verbs []string) {
		if len(verbs) == 0 {
			return
		}
		i := slices.IndexFunc(all, func(s Rule) bool { return slices.Equal(s.Verbs, verbs) })
		switch {
		case i < 0:
			next := r
			next.Verbs = verbs
			next.Resources = []string{resource}
			all = append(all, next)
		case !slices.Contains(all[i].Resources, resource):
			all[i].Resources = append(all[i].Resources, resource)
		}
	}
	verbs := expandVerbs(r.Verbs, resourceVerbs)
	for _, resource := range r.Resources {
		name, sub, found := strings.Cut(resource, "/")
		covered := []string{resource}
		if found && sub == every {
			covered = nil
			known := subresources[name]
			if known == nil {
				known = []string{"scale", "status"}
			}
			for _, sub := range known {
				covered = append(covered, name+"/"+sub)
			}
		}
		for _, resource := range covered {
			add(resource, serverVerbs(resource, verbs, creates(resource)))
		}
		if resource == every && slices.Contains(verbs, create) && !slices.Contains(verbs, "get") {
			for _, sub := range sessions {
				add("*/"+sub, []string{"get"})
			}
		}
	}
	return all
}

// serverVerbs translates a policy's verbs on a resource into the verbs that the API server sees in the allowed
// requests. creates says whether the policy allows create on the resource. See [Request.Verb].
func serverVerbs(resource string, verbs []string, creates bool) []string {
	_, sub, _ := strings.Cut(resource, "/")
	switch session := slices.Contains(sessions, sub); {
	case session && slices.Contains(verbs, create):
		return []string{"get", create}
	case session, sub == "proxy" && !creates:
		return nil
	case sub == "proxy":
		return intersectWords([]string{"get", create, "update", "patch", "delete"}, verbs)
	case !creates && (resource == "pods/ephemeralcontainers" || resource == "serviceaccounts/token"):
		return slices.DeleteFunc(slices.Clone(verbs), reads)
	}
	return verbs
}

// expandVerbs replaces "*" with the verbs that it stands for.
func expandVerbs(verbs, all []string) []string {
	if slices.Contains(verbs, every) {
		return slices.Clone(all)
	}
	return slices.Clone(verbs)
}
