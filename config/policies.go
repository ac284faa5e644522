package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

func (c *Configuration) validatePolicies(p *problems) {
	for i := range c.Policies {
		field := fmt.Sprintf("policies[%d]", i)
		_, err := policy.Compile(c.Policies[i])
		for _, err := range message.SplitErrors(err) {
			rule, ok := errors.AsType[*policy.RuleError](err)
			switch {
			case !ok:
				p.add(field, err)
			case rule.Rule >= 0:
				p.add(fmt.Sprintf("%s.rules[%d].%s", field, rule.Rule, rule.Field), rule.Err)
			case rule.Field != "name": // addNames reports invalid names
				p.add(field+"."+rule.Field, rule.Err)
			}
		}
	}
}

// policyWarnings returns warnings about rules that allow more or less than they seem to.
func (c *indexed) policyWarnings() (w []string) {
	listing := listingPolicies(c.Clients)
	credentials := c.credentialsWithoutImpersonation()
	for _, spec := range c.Policies {
		compiled, err := policy.Compile(spec)
		if err != nil {
			continue // reported by validatePolicies
		}
		if listing[spec.Name] && len(spec.Namespaces()) == 0 {
			w = append(w, fmt.Sprintf("policy %q names no namespace for a grant's listNamespaces to list: add namespaces to its rules, or remove listNamespaces",
				spec.Name))
		}
		for _, text := range ruleWarnings(spec, compiled, credentials[spec.Name]) {
			w = append(w, fmt.Sprintf("policy %q, %s", spec.Name, text))
		}
	}
	return w
}

// ruleWarnings returns the warnings about one policy's rules. They do not name the policy. credential
// is one that a grant with the policy uses without impersonation, or "".
func ruleWarnings(spec policy.Config, compiled *policy.Policy, credential string) (w []string) {
	warn := func(rule int, text string) {
		w = append(w, fmt.Sprintf("rules[%d]: %s", rule, text))
	}
	everything := policy.Rule{Verbs: []string{"*"}, APIGroups: []string{"*"}, Resources: []string{"*"}}
	if i := slices.IndexFunc(spec.Rules, storesObjects); i >= 0 && credential != "" && !compiled.Holds("", everything) {
		warn(i, fmt.Sprintf("allows writes as the user of credential %q, whose permissions, not the policy, decide what a cluster's admission checks ask for, "+
			"such as use of a security context constraint: set impersonate in the grant, or give that user no more than kuberelay rbac prints", credential))
	}
	allowsApprove := slices.ContainsFunc(spec.Rules, approves)
	gets := resourcesWithGet(spec.Rules)
	for i, r := range spec.Rules {
		writesApproval := slices.Contains(r.Resources, "certificatesigningrequests/approval") && writes(r)
		if writesApproval && !allowsApprove {
			warn(i, "approves no certificate unless a rule allows the verb approve on signers of the group certificates.k8s.io")
		}
		for _, resource := range r.Resources {
			postsToProxy := strings.HasSuffix(resource, "/proxy") && has(r.Verbs, "create")
			if postsToProxy && !coversSubresource(gets, resource) {
				warn(i, "create on "+resource+" allows only POST: add get for GET, and likewise for other methods")
			}
		}
		for _, e := range r.Except {
			if verb, by := sameEffect(r.Verbs, e.Verbs); verb != "" {
				warn(i, fmt.Sprintf("excepts %s, but %s does the same: except that as well", verb, by))
			}
			for _, text := range singularWarnings(r.APIGroups, e) {
				warn(i, text)
			}
		}
	}
	return w
}

// singularWarnings returns a warning for each excepted name that is the singular of a built-in resource in
// the rule's groups. [policy.Compile] accepts such a name if a custom group could have it.
func singularWarnings(ruleGroups []string, e policy.Exception) (w []string) {
	groups := slices.DeleteFunc(apigroups.UsualGroups(), func(group string) bool {
		excepted := len(e.APIGroups) == 0 || has(e.APIGroups, group)
		return !excepted || !has(ruleGroups, group)
	})
	for _, resource := range e.Resources {
		name, _, _ := strings.Cut(resource, "/")
		if plural := apigroups.UsualPlural(groups, name); plural != "" {
			w = append(w, fmt.Sprintf("excepts %q, but resources are written in the plural: did you mean %s? "+
				"For a custom resource, name only its group in the exception's apiGroups", resource, plural))
		}
	}
	return w
}

// credentialsWithoutImpersonation returns, by policy, the first credential that a grant with the policy uses
// directly.
func (c *indexed) credentialsWithoutImpersonation() map[string]string {
	credentials := map[string]string{}
	for i := range c.Clients {
		for _, g := range c.Clients[i].Grants {
			_, found := credentials[g.Policy]
			if !found && g.Impersonate.User == "" && !c.isCallerCredential(g.Credential) {
				credentials[g.Policy] = g.Credential
			}
		}
	}
	return credentials
}

func has(words []string, word string) bool {
	return slices.Contains(words, word) || slices.Contains(words, "*")
}

func writes(r policy.Rule) bool {
	return has(r.Verbs, "create") || has(r.Verbs, "update") || has(r.Verbs, "patch")
}

// storesObjects reports whether a rule allows writes to a resource, and not only to subresources.
func storesObjects(r policy.Rule) bool {
	return writes(r) && slices.ContainsFunc(r.Resources, func(resource string) bool {
		return !strings.Contains(resource, "/")
	})
}

func approves(r policy.Rule) bool { return has(r.Verbs, "approve") && has(r.Resources, "signers") }

// resourcesWithGet returns the resources, as written, of the rules that allow get.
func resourcesWithGet(rules []policy.Rule) map[string]bool {
	resources := map[string]bool{}
	for _, r := range rules {
		if !has(r.Verbs, "get") {
			continue
		}
		for _, resource := range r.Resources {
			resources[resource] = true
		}
	}
	return resources
}

// coversSubresource reports whether the resources of rules include a subresource, such as pods/proxy.
func coversSubresource(resources map[string]bool, resource string) bool {
	name, sub, _ := strings.Cut(resource, "/")
	return resources["*"] || resources[resource] || resources[name+"/*"] || resources["*/"+sub]
}

// sameEffect finds an ineffective exception. It returns the excepted verb, and a verb with the same effect that
// is still allowed. For example, a rule that excepts get but allows list still lets its clients read every
// object.
func sameEffect(allowed, excepted []string) (verb, by string) {
	pairs := [][2]string{
		{"get", "list"}, {"get", "watch"}, {"list", "watch"},
		{"delete", "deletecollection"}, {"update", "patch"}, {"patch", "update"},
	}
	for _, pair := range pairs {
		if slices.Contains(excepted, pair[0]) && has(allowed, pair[1]) && !has(excepted, pair[1]) {
			return pair[0], pair[1]
		}
	}
	return "", ""
}
