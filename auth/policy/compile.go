package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"
)

// RuleError is a problem with a field of a policy.
type RuleError struct {
	Rule  int    // index of the rule; -1: the policy itself
	Field string // as it is spelled in the configuration, "resources" or "resources[2]"
	Err   error
}

func (e *RuleError) Error() string {
	if e.Rule < 0 {
		return fmt.Sprintf("%s: %v", e.Field, e.Err)
	}
	return fmt.Sprintf("rules[%d].%s: %v", e.Rule, e.Field, e.Err)
}

func (e *RuleError) Unwrap() error { return e.Err }

// Compile validates a policy and prepares it for [Policy.Decide]. The error joins a *RuleError for each
// problem.
func Compile(c Config) (*Policy, error) {
	p := &Policy{name: c.Name, source: c.Rules, flag: c.Flag, createsNamespaces: c.CreatesNamespaces}
	k := &compiler{rule: -1}
	p.within = k.compileWithin(c)
	if c.Name == "" {
		k.refuse("name", "a policy needs a name, by which grants refer to it")
	}
	if len(c.Rules) == 0 {
		k.refuse("rules", "is empty: a policy without rules allows nothing")
	}
	for i := range c.Rules {
		k.rule = i
		p.rules = append(p.rules, k.compile(&c.Rules[i]))
	}
	if len(k.problems) > 0 {
		return nil, errors.Join(k.problems...)
	}
	if len(c.DryRuns) == 0 {
		return p, nil
	}
	c.Rules = slices.Concat(c.Rules, c.DryRuns)
	c.DryRuns = nil
	var err error
	if p.dryRuns, err = Compile(c); err != nil {
		return nil, err
	}
	return p, nil
}

// compiler collects the problems of a policy.
type compiler struct {
	rule     int
	problems []error
}

func (k *compiler) refuse(field, format string, args ...any) {
	k.problems = append(k.problems, &RuleError{k.rule, field, fmt.Errorf(format, args...)})
}

func (k *compiler) compile(r *Rule) rule {
	forURLs := len(r.Resources) == 0 && len(r.NonResourceURLs) > 0
	switch {
	case len(r.Resources) > 0 && len(r.NonResourceURLs) > 0:
		k.refuse("nonResourceURLs", "a rule cannot have both resources and nonResourceURLs: split it into two")
	case len(r.Resources) == 0 && len(r.NonResourceURLs) == 0:
		k.refuse("resources", "a rule needs resources, with apiGroups, or nonResourceURLs")
	}
	compiled := rule{verbs: k.verbs(r, !forURLs), except: r.Except}
	k.resources(r, &compiled)
	k.exceptions(r)
	if forURLs {
		k.resourcesOnly("apiGroups", r.APIGroups)
		k.resourcesOnly("namespaces", r.Namespaces)
		k.resourcesOnly("resourceNames", r.ResourceNames)
	}
	for i, url := range r.NonResourceURLs {
		pattern, err := urlOf(url)
		if err != nil {
			k.refuse(at("nonResourceURLs", i), "%w", err)
		}
		compiled.urls = append(compiled.urls, pattern)
	}
	return compiled
}

func (k *compiler) resourcesOnly(field string, list []string) {
	if len(list) > 0 {
		k.refuse(field, "cannot be combined with nonResourceURLs")
	}
}

func at(field string, i int) string { return fmt.Sprintf("%s[%d]", field, i) }

func (k *compiler) verbs(r *Rule, forResources bool) verbSet {
	if len(r.Verbs) == 0 {
		k.refuse("verbs", `a rule needs verbs, such as get; "*" is every verb`)
	}
	var set verbSet
	for i, verb := range r.Verbs {
		one, err := verbOf(verb, forResources)
		if err != nil {
			k.refuse(at("verbs", i), "%w", err)
		}
		set |= one
	}
	return set
}

func (k *compiler) resources(r *Rule, compiled *rule) {
	if len(r.Resources) > 0 && len(r.APIGroups) == 0 {
		k.refuse("apiGroups", `resources need apiGroups: "" is the group of pods, services and secrets, apps that of deployments, "*" every group`)
	}
	for i, group := range r.APIGroups {
		if err := groupProblem(group); err != nil {
			k.refuse(at("apiGroups", i), "%w", err)
		}
	}
	for i, resource := range r.Resources {
		pattern, err := resourceOf(resource)
		if err != nil {
			k.refuse(at("resources", i), "%w", err)
		}
		compiled.resources = append(compiled.resources, pattern)
	}
	if r.Namespaces != nil && len(r.Namespaces) == 0 {
		k.refuse("namespaces", "is empty: list some, or omit it to allow all")
	}
	for i, namespace := range r.Namespaces {
		if err := CheckNamespace(namespace); err != nil {
			k.refuse(at("namespaces", i), "%w", err)
		}
	}
	if r.ResourceNames != nil && len(r.ResourceNames) == 0 {
		k.refuse("resourceNames", "is empty: list some, or omit it to allow all")
	}
	for i, name := range r.ResourceNames {
		domain, path, _ := strings.Cut(name, "/")
		if slices.Contains(r.Resources, "signers") && path != "" && len(content.IsDNS1123Subdomain(domain)) == 0 {
			continue // example.com/signer, or example.com/* for all of a domain
		}
		if strings.Contains(name, every) || name == "" || len(content.IsPathSegmentName(name)) > 0 {
			k.refuse(at("resourceNames", i), "%s is not a name: use full names, or omit resourceNames to allow all", quote(name))
		}
	}
	compiled.groups = wordsOf(r.APIGroups)
	compiled.namespaces = namespacesOf(r.Namespaces)
	compiled.names = wordsOf(r.ResourceNames)
}

func groupProblem(group string) error {
	switch {
	case group == "" || group == every:
		return nil
	case group == "core" || group == "v1":
		return fmt.Errorf(`the group of pods, services and secrets is "", not %q`, group)
	case strings.Contains(group, "/"):
		return fmt.Errorf("%s has a version: use the group without it", quote(group))
	case len(content.IsDNS1123Subdomain(group)) > 0:
		return fmt.Errorf(`%s is not an API group: use the full name in lower case, such as apps, or "*" for all`, quote(group))
	}
	return nil
}

// resourceOf reads "pods", "pods/log", "pods/*", "*/scale" or "*".
func resourceOf(text string) (resourcePattern, error) {
	if text == every {
		return resourcePattern{every, every}, nil
	}
	name, sub, found := strings.Cut(text, "/")
	badName := name != every && invalidWord(name)
	badSub := found && sub != every && invalidWord(sub)
	switch {
	case found && name == every && sub == every:
		return resourcePattern{}, errors.New(`"*/*" is not supported: "*" includes subresources`)
	case badName, badSub:
		if lower := strings.ToLower(text); lower != text {
			return resourcePattern{}, fmt.Errorf("%s is not a resource: resources are plural and in lower case, such as pods or pods/log", quote(text))
		}
		if strings.Contains(name, ".") {
			return resourcePattern{}, fmt.Errorf("%s is not a resource: its group goes into apiGroups", quote(text))
		}
		return resourcePattern{}, fmt.Errorf(`%s is not a resource: write it as pods, pods/log, pods/*, */scale or *`, quote(text))
	}
	return resourcePattern{name, sub}, nil
}

// invalidWord reports whether a word is not a valid name of a resource or subresource.
func invalidWord(word string) bool { return len(content.IsDNS1123Label(word)) > 0 }

func urlOf(text string) (urlPattern, error) {
	path, prefix := strings.CutSuffix(text, every)
	switch {
	case text == every:
		return urlPattern{prefix: true}, nil
	case !strings.HasPrefix(text, "/"):
		return urlPattern{}, fmt.Errorf(`%s does not begin with "/"`, quote(text))
	case strings.Contains(path, every):
		return urlPattern{}, fmt.Errorf(`%s has a "*" that is not at its end`, quote(text))
	case strings.ContainsAny(path, `?#%\`), strings.Contains(path, "//"):
		return urlPattern{}, fmt.Errorf("%s cannot match a request: use a decoded path without a query or empty segments", quote(text))
	}
	return urlPattern{path, prefix}, nil
}
