package policy

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

// someOf returns between least and least+2 of the words.
func someOf(random *rand.Rand, least int, words ...string) (some []string) {
	for range least + random.IntN(3) {
		some = append(some, words[random.IntN(len(words))])
	}
	return some
}

func randomRuleToIndex(random *rand.Rand) Rule {
	verbs := []string{"get", "list", "delete", "*"}
	if random.IntN(6) == 0 {
		return Rule{Verbs: someOf(random, 1, verbs...), NonResourceURLs: someOf(random, 1, "*", "/api", "/api/*", "/api/v1", "/a*")}
	}
	resources := []string{"*", "pods", "pods/*", "pods/log", "*/log", "secrets", "deployments/scale"}
	r := Rule{
		Verbs: someOf(random, 1, verbs...), APIGroups: someOf(random, 1, "", "apps", "*"), Resources: someOf(random, 1, resources...),
		Namespaces: someOf(random, 0, "a", "ab", "b", "a*", "*b", "a*b", "*"),
	}
	if random.IntN(3) == 0 {
		r.ResourceNames = someOf(random, 1, "x", "y", "example.com/*")
	}
	if random.IntN(3) == 0 {
		r.Except = []Exception{{Verbs: someOf(random, 0, verbs...), Resources: someOf(random, 1, resources...)}}
	}
	return r
}

func TestTheIndexFindsWhatASearchOfAllRulesFinds(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	answers := map[bool]int{}
	for range 3000 {
		rules := make([]Rule, random.IntN(8))
		for i := range rules {
			rules[i] = randomRuleToIndex(random)
		}
		index := newRuleIndex(rules)
		asked := randomRuleToIndex(random)
		verb := asked.Verbs[0]
		var got, want bool
		if len(asked.NonResourceURLs) > 0 {
			url := asked.NonResourceURLs[0]
			got = index.allowsURL(verb, url)
			want = slices.ContainsFunc(rules, func(r Rule) bool { return r.hasVerb(verb) && r.hasURL(url) })
		} else {
			p := permission{verb, asked.APIGroups[0], asked.Resources[0], orDefault(asked.Namespaces, "")[0], orDefault(asked.ResourceNames, "")[0]}
			got = index.allows(p)
			want = slices.ContainsFunc(rules, func(r Rule) bool {
				isExcepted, _ := excepted(r.Except, verb, p.group, p.resource)
				inNamespace := len(r.Namespaces) == 0 || p.namespace != "" && covers(r.Namespaces, p.namespace)
				hasName := len(r.ResourceNames) == 0 || slices.Contains(r.ResourceNames, p.name)
				return !isExcepted && inNamespace && hasName && r.hasVerb(verb) && r.hasResource(p.group, p.resource)
			})
		}
		if got != want {
			t.Fatalf("%t, want %t, for the first words of %+v in %+v", got, want, asked, rules)
		}
		answers[got]++
	}
	if min(answers[true], answers[false]) < 500 {
		t.Errorf("one answer is rare: %v", answers)
	}
}

// numberedRules returns n rules, which differ in what distinguish sets.
func numberedRules(n int, distinguish func(r *Rule, word string)) []Rule {
	rules := make([]Rule, n)
	for i := range rules {
		rules[i] = Rule{Verbs: []string{"get", "list"}, APIGroups: []string{""}, Resources: []string{"pods"}}
		distinguish(&rules[i], fmt.Sprintf("team-%03d", i))
	}
	return rules
}

func TestTheWorkOfBeyondGrowsLinearly(t *testing.T) {
	for name, distinguish := range map[string]func(r *Rule, word string){
		"namespaces": func(r *Rule, word string) { r.Namespaces = []string{word} },
		"patterns":   func(r *Rule, word string) { r.Namespaces = []string{word + "-*"} },
		"names":      func(r *Rule, word string) { r.ResourceNames = []string{word} },
		"groups":     func(r *Rule, word string) { r.APIGroups = []string{word} },
		"resources":  func(r *Rule, word string) { r.Resources = []string{word} },
		"exceptions": func(r *Rule, word string) {
			r.Namespaces = []string{word}
			r.Except = []Exception{{Verbs: []string{"list"}}}
		},
	} {
		allocated := func(n int) uint64 {
			rules := numberedRules(n, distinguish)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			added := Config{Rules: rules}.Beyond(Config{Rules: rules[1:]}, 5)
			runtime.ReadMemStats(&after)
			if len(added) != 1 {
				t.Errorf("%s: added %+v, want one rule's permissions", name, added)
			}
			return after.TotalAlloc - before.TotalAlloc
		}
		if small, large := allocated(20), allocated(200); large > 20*small {
			t.Errorf("%s: 20 rules allocate %d bytes, and 200 rules %d", name, small, large)
		}
	}
}
