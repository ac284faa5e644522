package policy

import (
	"slices"
	"strings"
)

// permission is one verb on one resource. An empty namespace or name stands for all.
type permission struct{ verb, group, resource, namespace, name string }

// ruleIndex finds a rule that gives a permission, without looking at every rule. Each field of the rules has
// an index, and a search uses the one that leaves the fewest rules.
type ruleIndex struct {
	groups, resources, namespaces, names, urls fieldIndex

	ignoresExcept bool // the rules count as if they had no exceptions
}

// indexedRule is a rule with sets for those of its lists that can be long.
type indexedRule struct {
	*Rule
	namespaces, names words
}

func newRuleIndex(rules []Rule) ruleIndex {
	x := ruleIndex{
		groups: fieldIndex{}, resources: fieldIndex{}, namespaces: fieldIndex{}, names: fieldIndex{}, urls: fieldIndex{},
	}
	for i := range rules {
		r := &indexedRule{&rules[i], namespacesOf(rules[i].Namespaces), wordsOf(rules[i].ResourceNames)}
		x.groups.add(r, r.APIGroups)
		x.resources.add(r, r.Resources)
		x.namespaces.add(r, orDefault(r.Namespaces, every))
		x.names.add(r, orDefault(r.ResourceNames, every))
		x.urls.add(r, r.NonResourceURLs)
	}
	return x
}

// withoutExcept returns an index of the same rules, as if they had no exceptions.
func (x ruleIndex) withoutExcept() ruleIndex {
	x.ignoresExcept = true
	return x
}

// allows reports whether one rule gives all of a permission.
func (x ruleIndex) allows(p permission) bool {
	fewest := slices.MinFunc([]candidates{
		x.namespaces.find(p.namespace), x.names.find(p.name), x.groups.find(p.group), x.resources.find(p.resource),
	}, func(a, b candidates) int { return a.count() - b.count() })
	return fewest.contains(func(r *indexedRule) bool {
		if !r.allows(p) {
			return false
		}
		some, _ := excepted(r.Except, p.verb, p.group, p.resource)
		return !some || x.ignoresExcept
	})
}

// allowsURL reports whether one rule allows a verb on all paths that url stands for.
func (x ruleIndex) allowsURL(verb, url string) bool {
	return x.urls.find(url).contains(func(r *indexedRule) bool { return r.hasVerb(verb) && r.hasURL(url) })
}

// allows reports whether the rule gives a permission, apart from its exceptions.
func (r *indexedRule) allows(p permission) bool {
	inNamespace := r.namespaces.none() || p.namespace != "" && r.namespaces.has(p.namespace)
	hasName := r.names.none() || p.name != "" && r.names.has(p.name)
	return inNamespace && hasName && r.hasVerb(p.verb) && r.hasResource(p.group, p.resource)
}

// fieldIndex holds rules by the words in one of their fields.
type fieldIndex map[fieldKey][]*indexedRule

// fieldKey is a word, or the part of a pattern before its first "*".
type fieldKey struct {
	text     string
	isPrefix bool
}

func (x fieldIndex) add(r *indexedRule, list []string) {
	for _, word := range list {
		text, _, isPrefix := strings.Cut(word, every)
		key := fieldKey{text, isPrefix}
		x[key] = append(x[key], r)
	}
}

// find returns the rules that have a word, or a pattern that begins like it.
func (x fieldIndex) find(word string) candidates {
	found := candidates{x[fieldKey{text: word}]}
	for end := range len(word) + 1 {
		if rules := x[fieldKey{text: word[:end], isPrefix: true}]; rules != nil {
			found = append(found, rules)
		}
	}
	return found
}

// candidates are the lists of rules that a [fieldIndex] has found.
type candidates [][]*indexedRule

func (c candidates) count() (n int) {
	for _, rules := range c {
		n += len(rules)
	}
	return n
}

func (c candidates) contains(match func(*indexedRule) bool) bool {
	return slices.ContainsFunc(c, func(rules []*indexedRule) bool { return slices.ContainsFunc(rules, match) })
}
