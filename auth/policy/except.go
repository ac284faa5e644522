package policy

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apiserver/pkg/endpoints/request"

	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
)

// excepts reports whether an exception of the rule matches a request. If the request comes from a
// [Question] with a "*", it is enough that the exception matches a part of it.
func (r *rule) excepts(info *request.RequestInfo, verb string) bool {
	if len(r.except) == 0 {
		return false
	}
	resource := info.Resource
	if info.Subresource != "" {
		resource += "/" + info.Subresource
	}
	some, _ := excepted(r.except, verb, info.APIGroup, resource)
	return some
}

// excepted compares the exceptions with a rule's verb, group and resource, each of which may be
// "*". some is true if an exception matches a part of what they stand for, and all is true if one
// exception matches all of it.
func excepted(exceptions []Exception, verb, group, resource string) (some, all bool) {
	for i := range exceptions {
		e := &exceptions[i]
		someVerbs, allVerbs := compareField(e.Verbs, verb, same)
		someGroups, allGroups := compareField(e.APIGroups, group, same)
		someResources, allResources := compareField(e.Resources, resource, overlap)
		if someVerbs && someGroups && someResources {
			some = true
		}
		if allVerbs && allGroups && allResources {
			all = true
		}
	}
	return some, all
}

// compareField compares a word of a rule with a field of an exception.
func compareField(field []string, word string, compare func(excepted, word string) (some, all bool)) (some, all bool) {
	for _, excepted := range field {
		s, a := compare(excepted, word)
		some = some || s
		all = all || a
	}
	return some || len(field) == 0, all || len(field) == 0
}

// same compares a word of an exception with a word of a rule. For the results, see [excepted].
func same(excepted, word string) (some, all bool) {
	all = excepted == every || excepted == word
	return all || word == every, all
}

// overlap is like [same], for resources. In an exception, pods includes pods/log; in a rule it does
// not.
func overlap(excepted, resource string) (some, all bool) {
	exceptedName, exceptedSub, _ := strings.Cut(excepted, "/")
	name, sub, _ := strings.Cut(resource, "/")
	some, all = same(exceptedName, name)
	switch {
	case exceptedSub == "":
		return some, all
	case sub == "":
		return resource == every, false
	}
	someSubs, allSubs := same(exceptedSub, sub)
	return some && someSubs, all && allSubs
}

// withoutExceptions rewrites the rule as rules that have no exceptions. That cannot be done exactly if
// an exception removes a part of a "*", and exact is then false. With narrower, Kubernetes' built-in
// resources replace the "*", so the result may allow too little. Without it, the "*" stays, so the
// result allows too much.
func (r Rule) withoutExceptions(narrower bool) (parts []Rule, exact bool) {
	exceptions := r.Except
	r.Except = nil
	if len(exceptions) == 0 {
		return []Rule{r}, true
	}
	exact = true
	var add func(group, resource string)
	add = func(group, resource string) {
		var verbs []string
		partly := false
		asked := r.Verbs
		if some, _ := excepted(exceptions, every, group, resource); some {
			asked = r.verbsOn(group, resource)
		}
		for _, verb := range asked {
			some, all := excepted(exceptions, verb, group, resource)
			partlyExcepted := some && !all
			partly = partly || partlyExcepted
			keptAnyway := partlyExcepted && !narrower
			if !some || keptAnyway {
				verbs = append(verbs, verb)
			}
		}
		exact = exact && !partly
		if partly && narrower {
			for _, usual := range expandBuiltin(group, resource) {
				add(usual[0], usual[1])
			}
		}
		if len(verbs) == 0 {
			return
		}
		i := slices.IndexFunc(parts, func(p Rule) bool { return p.APIGroups[0] == group && slices.Equal(p.Verbs, verbs) })
		if i < 0 {
			part := r
			part.Verbs = verbs
			part.APIGroups = []string{group}
			part.Resources = []string{resource}
			parts = append(parts, part)
		} else {
			parts[i].Resources = union(parts[i].Resources, []string{resource})
		}
	}
	for _, group := range r.APIGroups {
		for _, resource := range r.Resources {
			add(group, resource)
		}
	}
	return parts, exact
}

// expandBuiltin expands one "*" into the pairs of group and resource that are built into Kubernetes. If the
// group is "*", it expands the group. Otherwise it expands a resource "*".
func expandBuiltin(group, resource string) (all [][2]string) {
	name, _, _ := strings.Cut(resource, "/")
	switch {
	case group == every:
		for _, usual := range apigroups.UsualGroups() {
			if has, _ := apigroups.Usual(usual, name); has || name == every {
				all = append(all, [2]string{usual, resource})
			}
		}
	case resource == every:
		for _, usual := range apigroups.UsualResources(group) {
			all = append(all, [2]string{group, usual})
		}
	}
	return all
}

// exceptions refuses exceptions that are malformed, or that take nothing or everything out of the
// rule.
func (k *compiler) exceptions(r *Rule) {
	switch {
	case r.Except == nil:
		return
	case len(r.Except) == 0:
		k.refuse("except", "is empty: list what the rule does not allow, such as {resources: [secrets]}, or omit it")
		return
	case len(r.Resources) == 0:
		k.refuse("except", "is only for rules with resources: list the paths and verbs that are allowed")
		return
	}
	before := len(k.problems)
	for i := range r.Except {
		k.exception(r, &r.Except[i], at("except", i))
	}
	left, _ := r.withoutExceptions(false)
	otherwiseValid := len(k.problems) == before && len(r.Verbs) > 0 && len(r.APIGroups) > 0
	if len(left) == 0 && otherwiseValid {
		k.refuse("except", "removes all that the rule allows: make it narrower, or delete the rule")
	}
}

func (k *compiler) exception(r *Rule, e *Exception, field string) {
	if e.Verbs == nil && e.APIGroups == nil && e.Resources == nil {
		k.refuse(field, "needs verbs, apiGroups or resources")
	}
	check := func(name string, words, allowed []string, compare func(string, string) (bool, bool), problem func(string) error) {
		if words != nil && len(words) == 0 {
			k.refuse(field+"."+name, "is empty: list some, or omit it to except all")
		}
		for i, word := range words {
			if err := problem(word); err != nil {
				k.refuse(at(field+"."+name, i), "%w", err)
			} else if !slices.ContainsFunc(allowed, func(mine string) bool { some, _ := compare(word, mine); return some }) {
				k.refuse(at(field+"."+name, i),
					"%s removes nothing, as the rule's %s do not include it: correct it, or delete it", quote(word), name)
			}
		}
	}
	check("verbs", e.Verbs, r.Verbs, same, func(verb string) error { _, err := verbOf(verb, true); return err })
	check("apiGroups", e.APIGroups, r.APIGroups, same, groupProblem)
	check("resources", e.Resources, r.Resources, overlap, func(resource string) error {
		if _, err := resourceOf(resource); err != nil {
			return err
		}
		return checkResourceInGroups(intersectWords(r.APIGroups, orDefault(e.APIGroups, every)), resource)
	})
}

// checkResourceInGroups returns an error for a resource that none of the groups has, if Kubernetes has its
// plural, or has it in another group. Other unknown names are accepted, because they may be custom
// resources.
func checkResourceInGroups(groups []string, resource string) error {
	name, _, _ := strings.Cut(resource, "/")
	mayHaveResource := func(group string) bool {
		has, known := apigroups.Usual(group, name)
		mayBeCustom := !known && group != every
		return has || mayBeCustom
	}
	if name == every || len(groups) == 0 || slices.ContainsFunc(groups, mayHaveResource) {
		return nil
	}
	if usual := expandBuiltin(every, name); len(usual) > 0 {
		if slices.Contains(groups, every) {
			return nil
		}
		return fmt.Errorf("%s removes nothing, as it is in the group %q: correct apiGroups", quote(resource), usual[0][0])
	}
	if plural := apigroups.UsualPlural(apigroups.UsualGroups(), name); plural != "" {
		return fmt.Errorf("%s removes nothing, as resources are written in the plural: did you mean %s?", quote(resource), plural)
	}
	return nil
}
