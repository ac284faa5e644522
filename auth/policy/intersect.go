package policy

import (
	"slices"
	"strings"
)

// Narrow takes the rules that the cluster's RBAC has for a user in a namespace, and returns the
// part that the policy also allows. It keeps verbs that policies do not cover, such as use. It
// drops the verbs for impersonation, because kuberelay decides about that itself. whole is false if
// the policy may allow more than the result says: RBAC can express neither widgets/* nor an
// exception from "*".
func (p *Policy) Narrow(cluster []Rule, namespace string) (left []Rule, whole bool) {
	mine, whole := p.inNamespace(namespace)
	for _, outer := range p.within {
		var exact bool
		cluster, exact = outer.Narrow(cluster, namespace)
		whole = whole && exact
	}
	listed := make(map[string]bool)
	add := func(r Rule) {
		key := strings.Join(slices.Concat(r.Verbs, []string{"\n"}, r.APIGroups, []string{"\n"}, r.Resources,
			[]string{"\n"}, r.ResourceNames, []string{"\n"}, r.NonResourceURLs), " ")
		if !listed[key] {
			listed[key] = true
			left = append(left, r)
		}
	}
	for _, c := range cluster {
		var internal []string
		c.Verbs = slices.DeleteFunc(slices.Clone(c.Verbs), func(verb string) bool {
			if verb == every || SecondVerb(verb) || requestVerb(verb, len(c.NonResourceURLs) == 0) {
				return false
			}
			if !Impersonates(verb) {
				internal = append(internal, verb)
			}
			return true
		})
		if len(internal) > 0 {
			rest := c
			rest.Verbs = internal
			add(rest)
		}
		for _, m := range mine {
			both, some := intersect(c, m)
			if !some {
				continue
			}
			both.Except = m.Except
			parts, exact := both.withoutExceptions(true)
			whole = whole && exact
			for _, part := range parts {
				add(part)
			}
		}
	}
	return left, whole
}

// Impersonates reports whether a verb of RBAC is for impersonation: impersonate, or one that
// allows it for some requests only, such as impersonate:user-info.
func Impersonates(verb string) bool {
	kind, _, _ := strings.Cut(verb, ":")
	return kind == "impersonate" || kind == "impersonate-on"
}

// inNamespace translates the policy's rules for a namespace into RBAC's terms. The rules keep their
// exceptions.
func (p *Policy) inNamespace(namespace string) (all []Rule, whole bool) {
	whole = true
	if p.listsNamespaces {
		all = append(all, NamespaceListRule())
	}
	for _, r := range slices.Concat(p.source, OwnRightsRules()) {
		if len(r.Namespaces) > 0 && !covers(r.Namespaces, namespace) {
			continue
		}
		for _, resource := range r.Resources {
			name, sub, _ := strings.Cut(resource, "/")
			whole = whole && (sub != every || subresources[name] != nil)
		}
		creates := func(resource string) bool {
			needed := Rule{
				Verbs: []string{create}, APIGroups: r.APIGroups, Resources: []string{resource}, ResourceNames: r.ResourceNames,
			}
			return p.Holds(namespace, needed) || r.hasVerb(create)
		}
		for _, seen := range r.rbac(creates) {
			if slices.Contains(r.Verbs, every) {
				seen.Verbs = []string{every}
			}
			if len(r.Namespaces) > 0 && slices.Contains(seen.Resources, "namespaces") {
				// Of all namespace objects, only this namespace itself counts as being inside it.
				seen.Resources = slices.DeleteFunc(slices.Clone(seen.Resources),
					func(resource string) bool { return resource == "namespaces" })
				itself := seen
				itself.Resources = []string{"namespaces"}
				itself.ResourceNames = []string{namespace}
				itself.Verbs = intersectWords(seen.Verbs, []string{"get", "update", "patch", "delete"})
				if len(itself.Verbs) > 0 && (len(r.ResourceNames) == 0 || slices.Contains(r.ResourceNames, namespace)) {
					all = append(all, itself)
				}
			}
			if len(seen.Resources)+len(seen.NonResourceURLs) > 0 {
				all = append(all, seen)
			}
		}
	}
	return all, whole
}

// intersect returns a rule for what both rules allow; some is false if that is nothing.
func intersect(a, b Rule) (both Rule, some bool) {
	both.Verbs = intersectWords(a.Verbs, b.Verbs)
	if len(both.Verbs) == 0 {
		return both, false
	}
	if len(a.NonResourceURLs) > 0 {
		both.NonResourceURLs = intersectAll(a.NonResourceURLs, b.NonResourceURLs, intersectURL)
		return both, len(both.NonResourceURLs) > 0
	}
	both.APIGroups = intersectWords(a.APIGroups, b.APIGroups)
	both.Resources = intersectAll(a.Resources, b.Resources, intersectResource)
	both.ResourceNames = slices.Concat(a.ResourceNames, b.ResourceNames) // an empty list allows all names
	if len(a.ResourceNames) > 0 && len(b.ResourceNames) > 0 {
		if both.ResourceNames = intersectWords(a.ResourceNames, b.ResourceNames); len(both.ResourceNames) == 0 {
			return both, false
		}
	}
	return both, len(both.APIGroups) > 0 && len(both.Resources) > 0
}

// intersectAll returns what both lists have in common. intersect returns what two of their words
// have in common, or "" if that is nothing.
func intersectAll(a, b []string, intersect func(a, b string) string) (both []string) {
	for _, one := range a {
		for _, other := range b {
			if common := intersect(one, other); common != "" && !slices.Contains(both, common) {
				both = append(both, common)
			}
		}
	}
	return both
}

// intersectWords returns what both lists have in common; "*" is every word.
func intersectWords(a, b []string) []string {
	switch {
	case slices.Contains(a, every):
		return b
	case slices.Contains(b, every):
		return a
	}
	return slices.DeleteFunc(slices.Clone(a), func(word string) bool { return !slices.Contains(b, word) })
}

// intersectResource returns what two resources have in common. It understands RBAC's forms: pods,
// pods/log, */scale and *.
func intersectResource(a, b string) string {
	switch {
	case a == b, a == every:
		return b
	case b == every:
		return a
	}
	resourceA, subA, _ := strings.Cut(a, "/")
	resourceB, subB, _ := strings.Cut(b, "/")
	switch {
	case subA != subB:
		return ""
	case resourceA == every:
		return b
	case resourceB == every:
		return a
	}
	return ""
}

// intersectURL returns what two paths have in common. A "*" at the end matches any rest.
func intersectURL(a, b string) string {
	prefixA, anyA := strings.CutSuffix(a, every)
	prefixB, anyB := strings.CutSuffix(b, every)
	switch {
	case a == b, anyA && strings.HasPrefix(prefixB, prefixA):
		return b
	case anyB && strings.HasPrefix(prefixA, prefixB):
		return a
	}
	return ""
}
