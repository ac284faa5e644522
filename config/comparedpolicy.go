package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/policy"
)

// comparedPolicy is a policy that is prepared for comparisons with many others. Its rules for non-resource URLs are
// left out, because one more path does not make a policy wider.
type comparedPolicy struct {
	spec policy.Config

	// These are set by prepare.
	compiled *policy.Policy    // nil if the policy is invalid, or has no rule for resources
	samples  []*policy.Request // some requests that it allows
	prepared bool
}

// comparedPolicies returns the policies by name. Those with the same rules share a value.
func comparedPolicies(all []policy.Config) map[string]*comparedPolicy {
	byName := make(map[string]*comparedPolicy, len(all))
	byRules := make(map[string]*comparedPolicy)
	for _, spec := range all {
		spec.Rules = slices.DeleteFunc(slices.Clone(spec.Rules), func(r policy.Rule) bool { return len(r.Resources) == 0 })
		key := fmt.Sprintf("%q", spec.Rules)
		if byRules[key] == nil {
			byRules[key] = &comparedPolicy{spec: spec}
		}
		byName[spec.Name] = byRules[key]
	}
	return byName
}

// contains reports whether p allows all that other does. The samples are much cheaper than the full comparison, and
// rule out most pairs, such as the policies of teams with their own namespaces.
func (p *comparedPolicy) contains(other *comparedPolicy) bool {
	if p == other {
		return true
	}
	p.prepare()
	other.prepare()
	for i, sample := range other.samples {
		if !p.allows(sample) {
			other.samples[i] = other.samples[0]
			other.samples[0] = sample // the next policy probably lacks it too
			return false
		}
	}
	return len(other.spec.Beyond(p.spec, 1)) == 0
}

func (p *comparedPolicy) allows(r *policy.Request) bool {
	return p.compiled != nil && p.compiled.Decide(r).Allowed
}

func (p *comparedPolicy) prepare() {
	if p.prepared {
		return
	}
	p.prepared = true
	p.compiled, _ = policy.Compile(p.spec) // validation reports an invalid policy
	for i := range p.spec.Rules {
		if r, err := sampleOf(&p.spec.Rules[i]).Request(); err == nil && p.allows(r) {
			p.samples = append(p.samples, r)
		}
	}
}

// sampleOf returns a request that the rule probably allows.
func sampleOf(r *policy.Rule) policy.Question {
	first := func(values []string, forWildcard string) string {
		if len(values) == 0 {
			return ""
		}
		return strings.ReplaceAll(values[0], "*", forWildcard)
	}
	resource, subresource, _ := strings.Cut(first(r.Resources, "pods"), "/")
	return policy.Question{
		Verb: first(r.Verbs, "get"), Resource: resource + "." + first(r.APIGroups, ""), Subresource: subresource,
		Namespace: first(r.Namespaces, "x"), Name: first(r.ResourceNames, "x"),
	}
}
