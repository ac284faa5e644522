package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Right is a permission that one rule of a policy gives.
type Right struct {
	What string // "delete pods, secrets in namespace team-a"
	Rule int    // index of the rule

	sensitive bool // about secrets, or with a wildcard
}

// Beyond returns the permissions that the policy has and other lacks, with secrets and wildcards first.
// A permission counts as lacking if only several rules of other together allow it. Each list of
// resources, names or namespaces is cut after "most" entries, and the rest are counted.
func (c Config) Beyond(other Config, most int) (all []Right) {
	others := newRuleIndex(other.Rules)
	exceptions := distinctExceptions(other.Rules)
	listed := map[Right]bool{}
	for i := range c.Rules {
		r := &c.Rules[i]
		rights := r.beyond(others.withoutExcept(), most)
		for _, e := range exceptions {
			rights = append(rights, r.exceptedBy(e).beyond(others, most)...)
		}
		for _, right := range rights {
			right.Rule = i
			if !listed[right] {
				listed[right] = true
				all = append(all, right)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Right) int { return trueFirst(a.sensitive, b.sensitive) })
	return all
}

// distinctExceptions returns the exceptions of the rules, each once.
func distinctExceptions(rules []Rule) (all []Exception) {
	listed := map[string]bool{}
	for i := range rules {
		for _, e := range rules[i].Except {
			if key := fmt.Sprintf("%q", e); !listed[key] {
				listed[key] = true
				all = append(all, e)
			}
		}
	}
	return all
}

// exceptedBy returns the part of the rule that another rule's exception matches.
func (r *Rule) exceptedBy(e Exception) *Rule {
	part := *r
	part.Verbs = intersectWords(r.Verbs, orDefault(e.Verbs, every))
	part.APIGroups = intersectWords(r.APIGroups, orDefault(e.APIGroups, every))
	part.Resources = intersectAll(r.Resources, orDefault(e.Resources, every), func(mine, excepted string) string {
		switch some, all := overlap(excepted, mine); {
		case all:
			return mine
		case some:
			return excepted
		}
		return ""
	})
	return &part
}

// trueFirst is a comparison that sorts true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// beyond returns the permissions of r that none of the other rules has. Resources that lack the same
// verbs are listed together.
func (r *Rule) beyond(others ruleIndex, most int) (parts []Right) {
	type part struct {
		verbs, targets, where []string
		sensitive             int // how many targets, from the front, are sensitive
	}
	var found []part
	wildcards := map[string]bool{} // the targets that stand for all resources or all groups
	add := func(target string, sensitive bool, verbs []string, lacks func(verb string) (where []string, some bool)) {
		var next part
		for _, verb := range verbs {
			if where, some := lacks(verb); some {
				next.verbs = append(next.verbs, verb)
				next.where = union(next.where, where)
			}
		}
		if len(next.verbs) == 0 {
			return
		}
		same := func(p part) bool { return slices.Equal(p.verbs, next.verbs) && slices.Equal(p.where, next.where) }
		i := slices.IndexFunc(found, same)
		if i < 0 {
			i = len(found)
			found = append(found, next)
		}
		p := &found[i]
		if !sensitive {
			p.targets = append(p.targets, target)
			return
		}
		p.targets = slices.Insert(p.targets, p.sensitive, target)
		p.sensitive++
	}
	for _, url := range r.NonResourceURLs {
		verbs := expandVerbs(r.Verbs, urlVerbs)
		allowsAll := func(verb string) bool { return mayNameGateway(url) && others.allowsURL(verb, "/"+every) }
		add(url, strings.HasSuffix(url, every), verbs, func(verb string) ([]string, bool) {
			return nil, !others.allowsURL(verb, url) && !allowsAll(verb)
		})
		// A rule for all URLs allows this one too, except for what [Policy.checkBehindGateway] refuses.
		add("a gateway's resources at "+url+" without a rule for them", true, verbs, func(verb string) ([]string, bool) {
			return nil, allowsAll(verb) && !others.allowsURL(verb, url)
		})
	}
	for _, group := range r.APIGroups {
		for _, resource := range r.Resources {
			if r.belongsToOtherGroup(group, resource) {
				continue
			}
			name, _, _ := strings.Cut(resource, "/")
			sensitive := group == every || name == every || name == "secrets"
			target := displayName(resource, group)
			wildcards[target] = resource == every || group == every
			add(target, sensitive, r.verbsOn(group, resource), func(verb string) ([]string, bool) {
				if _, all := excepted(r.Except, verb, group, resource); all {
					return nil, false
				}
				return r.lacking(others, permission{verb: verb, group: group, resource: resource})
			})
		}
	}
	for _, p := range found {
		verbs := strings.Join(p.verbs, ", ")
		if len(intersectWords(r.allVerbs(), p.verbs)) == len(r.allVerbs()) {
			verbs = "do anything with"
		}
		text := verbs + " " + message.ListFirst(most, p.targets)
		if len(r.ResourceNames) > 0 {
			text += " named " + message.ListFirst(most, r.ResourceNames)
		}
		if len(p.where) > 0 {
			text += " in namespace " + message.ListFirst(most, p.where)
		}
		listed := p.targets[:min(most, len(p.targets))]
		listsWildcard := slices.ContainsFunc(listed, func(target string) bool { return wildcards[target] })
		if len(r.Except) > 0 && listsWildcard {
			text += " (with the rule's exceptions)"
		}
		parts = append(parts, Right{What: text, sensitive: p.sensitive > 0 || slices.Contains(r.Verbs, every)})
	}
	return parts
}

// belongsToOtherGroup reports whether a resource does not exist in this group, but does in another group of the
// rule. For example, a rule for pods and deployments names both their groups, but does not mean
// pods.apps.
func (r *Rule) belongsToOtherGroup(group, resource string) bool {
	name, _, _ := strings.Cut(resource, "/")
	if has, known := apigroups.Usual(group, name); has || !known {
		return false
	}
	return slices.ContainsFunc(r.APIGroups, func(other string) bool {
		has, _ := apigroups.Usual(other, name)
		return has
	})
}

// verbsOn returns the rule's verbs, with "*" replaced by the verbs that apply to the resource.
func (r *Rule) verbsOn(group, resource string) []string {
	verbs := expandVerbs(r.Verbs, resourceVerbs)
	allVerbsOn := func(g string, resources ...string) bool {
		inGroup := group == every || group == g
		isResource := resource == every || slices.Contains(resources, resource)
		return slices.Contains(r.Verbs, every) && inGroup && isResource
	}
	if allVerbsOn("rbac.authorization.k8s.io", "roles", "clusterroles") {
		verbs = append(verbs, "escalate", "bind")
	}
	if allVerbsOn("certificates.k8s.io", "signers") {
		verbs = append(verbs, "approve", "sign", "attest")
	}
	return verbs
}

func (r *Rule) allVerbs() []string {
	if len(r.NonResourceURLs) > 0 {
		return urlVerbs
	}
	return resourceVerbs
}

// lacking returns the rule's namespaces in which the other rules do not give p for all of its resource
// names. some reports whether anything is lacking. It can be true with an empty list, because a
// rule without namespaces is for the whole cluster.
func (r *Rule) lacking(others ruleIndex, p permission) (where []string, some bool) {
	lacks := func(name string) bool {
		p.name = name
		return !others.allows(p)
	}
	for _, p.namespace = range orDefault(r.Namespaces, "") {
		if slices.ContainsFunc(orDefault(r.ResourceNames, ""), lacks) {
			some = true
			if p.namespace != "" {
				where = append(where, p.namespace)
			}
		}
	}
	return where, some
}

func (r *Rule) hasVerb(verb string) bool {
	return slices.Contains(r.Verbs, every) || slices.Contains(r.Verbs, verb)
}

func (r *Rule) hasURL(url string) bool {
	return slices.ContainsFunc(r.NonResourceURLs, func(mine string) bool {
		if mine == every || mine == "/"+every {
			return intersectURL(mine, url) == url && !mayNameGateway(url)
		}
		return intersectURL(mine, url) == url
	})
}

// hasResource reports whether the rule covers a resource. Unlike RBAC, it understands pods/*.
func (r *Rule) hasResource(group, resource string) bool {
	if !slices.Contains(r.APIGroups, every) && !slices.Contains(r.APIGroups, group) {
		return false
	}
	name, sub, _ := strings.Cut(resource, "/")
	return slices.ContainsFunc(r.Resources, func(mine string) bool {
		if intersectResource(mine, resource) == resource {
			return true
		}
		return sub != "" && mine == name+"/*"
	})
}

// displayName names a resource as kubectl does.
func displayName(resource, group string) string {
	name, sub, found := strings.Cut(resource, "/")
	switch {
	case resource == every && group == every:
		return "all resources"
	case resource == every && group == "":
		return "all resources of the core group"
	case resource == every:
		return "all resources of " + group
	case group == every:
		return resource + " of all groups"
	case group == "":
		return resource
	case found:
		return name + "." + group + "/" + sub
	}
	return name + "." + group
}

// union appends the words of b that a lacks.
func union(a, b []string) []string {
	has := make(map[string]bool, len(a))
	for _, word := range a {
		has[word] = true
	}
	for _, word := range b {
		if !has[word] {
			has[word] = true
			a = append(a, word)
		}
	}
	return a
}
