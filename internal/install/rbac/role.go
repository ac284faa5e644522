package rbac

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Role is what one user needs on a cluster.
type Role struct {
	// Credential names the credential that needs the role. It is empty for the role of the cluster's
	// kubeconfig user, which health checks use.
	Credential string
	// Warning says that the role makes an administrator of anyone who has the credential, and how
	// to prevent that; "" if it does not.
	Warning string
	// Incomplete says which part of the policies the role may not cover, and what to do; "" if there is none.
	Incomplete string

	name  string
	about []string // the paragraphs of the manifest's comment
	rules ruleSet
}

// Name returns the name that a role or binding has for one installation. A configuration that names
// no installation keeps the names under which its roles are already in the cluster.
func Name(cfg *config.Configuration, name string) string {
	if cfg.Installation == "" {
		return name
	}
	return name + ":" + cfg.Installation
}

// Roles returns the role of each credential on a cluster, in the order of the configuration, followed by
// the role of the kubeconfig's user. constrained says whether the cluster has constrained impersonation.
func Roles(cfg *config.Configuration, cluster string, constrained bool) (all []Role) {
	needs := needsOn(cfg, cluster)
	tokens := tokensRequestedOn(cfg, cluster)
	for i := range cfg.Credentials {
		name := cfg.Credentials[i].Name
		if cfg.Credentials[i].Caller {
			continue // its users have their own permissions
		}
		r := Role{Credential: name, name: Name(cfg, "kuberelay:"+name), rules: ruleSet{},
			about: []string{fmt.Sprintf("What credential %s needs on cluster %s.", name, cluster)}}
		if n := needs[credentialAt{name, cluster}]; n != nil {
			r.addNeeds(cfg, *n, constrained)
		}
		r.requestTokens(tokens[name])
		if len(r.rules) > 0 {
			all = append(all, r)
		}
	}
	for i := range cfg.Clusters {
		if cfg.Clusters[i].Name == cluster {
			all = append(all, probes(cfg, &cfg.Clusters[i]))
		}
	}
	return all
}

// Warnings returns what a person must know before applying the role.
func (r Role) Warnings() []string {
	return slices.DeleteFunc([]string{r.Warning, r.Incomplete}, func(text string) bool { return text == "" })
}

// addNeeds adds the rules, comments and warning for a credential's grants.
func (r *Role) addNeeds(cfg *config.Configuration, n Needs, constrained bool) {
	for _, u := range n.uses {
		r.allowImpersonating(u, constrained && u.mode != legacy)
	}
	if n.listsNamespaces {
		r.rules.allow(policy.NamespaceListRule(), "")
	}
	var patterns, wildcards []string
	excepts := false
	for _, u := range n.uses {
		prefix := "impersonate-on:" + u.mode + ":"
		switch {
		case u.mode == itself:
			prefix = ""
		case u.mode == legacy || !constrained:
			continue
		default:
			r.rules.allowSelfReviews(prefix)
		}
		for i := range cfg.Policies {
			if cfg.Policies[i].Name == u.policy {
				for _, rule := range cfg.Policies[i].Rules {
					r.rules.allow(rule, prefix)
					r.rules.allowLookups(rule, prefix)
					wildcards = union(wildcards, unknownWildcards(u.policy, rule))
					excepts = excepts || len(rule.Except) > 0
					notPattern := func(namespace string) bool { return namespace == wildcard || !isPattern(namespace) }
					patterns = union(patterns, slices.DeleteFunc(slices.Clone(rule.Namespaces), notPattern))
				}
			}
		}
	}
	if len(patterns) > 0 {
		r.about = append(r.about,
			wrapped("RBAC has no patterns: the rules for "+message.List(patterns)+" are in the ClusterRole, and so apply to the whole cluster."))
	}
	if len(wildcards) > 0 {
		r.Incomplete = aboutWildcards(n.Credential, wildcards)
		r.about = append(r.about, wrapped("WARNING: "+r.Incomplete))
	}
	if excepts {
		r.about = append(r.about, "RBAC has no exceptions: a rule with * also covers what a policy excepts from it.")
	}
	if why, remedy, _ := n.Escalation(constrained); why != "" {
		r.Warning = fmt.Sprintf("anyone who has credential %s can become an administrator of cluster %s: it may %s. To prevent that, %s.",
			n.Credential, n.Cluster, why, remedy)
		r.about = append(r.about, wrapped("WARNING: "+r.Warning))
	}
	if n.impersonatesAnyName() {
		r.about = append(r.about,
			"A rule without resourceNames allows any user or group, because people's names are not\nknown in advance.")
	}
	const unlimited = "WARNING: with the verb impersonate, the credential can do everything that these users\nand groups may do, whatever the policies say."
	switch {
	case !constrained && len(n.Whom) > 0:
		r.about = append(r.about, unlimited, "Kubernetes 1.36 and later can limit it to the policies.")
	case len(n.Unconstrained) > 0:
		r.about = append(r.about, unlimited, fmt.Sprintf("Needed for %s: service accounts and nodes with groups, a UID or extras,\nextras without a domain, and system:masters cannot be impersonated in any other way.",
			strings.Join(n.Unconstrained, ", ")))
	}
}

// wrapped breaks a text into lines for a comment.
func wrapped(text string) string {
	var lines []string
	for word := range strings.FieldsSeq(text) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+len(word) < 88 {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return strings.Join(lines, "\n")
}

// allowImpersonating adds the rules for impersonating one user, with its groups, UID and extras.
func (r *Role) allowImpersonating(u use, constrained bool) {
	for _, a := range attributes(u.as) {
		if constrained {
			a = a.Constrained()
		}
		resource := a.Resource
		if a.Subresource != "" {
			resource += "/" + a.Subresource
		}
		rule := Rule{Groups: []string{a.Group}, Resources: []string{resource}, Verbs: []string{a.Verb}}
		if a.Name != "" {
			rule.Names = []string{a.Name}
		}
		r.rules.add(a.Namespace, rule)
	}
}

// tokensRequestedOn returns a cluster's service account tokens, by the credential that requests them.
func tokensRequestedOn(cfg *config.Configuration, cluster string) map[string][]*auth.ServiceAccountToken {
	tokens := make(map[string][]*auth.ServiceAccountToken)
	for i := range cfg.Credentials {
		if t := cfg.Credentials[i].ServiceAccountToken; t != nil && t.Cluster == cluster {
			tokens[t.Credential] = append(tokens[t.Credential], t)
		}
	}
	return tokens
}

// requestTokens adds the rules for the service account tokens that are requested with this credential.
func (r *Role) requestTokens(tokens []*auth.ServiceAccountToken) {
	for _, t := range tokens {
		r.rules.add(t.Namespace, Rule{
			Groups: []string{""}, Resources: []string{"serviceaccounts/token"}, Names: []string{t.ServiceAccount},
			Verbs: []string{"create"},
		})
	}
}

// probes returns the role that the kubeconfig's user needs for health checks and discovery. Unlike the roles
// that [WithoutUnsafeGrants] omits, it is printed even if that user is a person.
func probes(cfg *config.Configuration, c *config.Cluster) Role {
	r := Role{name: Name(cfg, "kuberelay-probes"), rules: ruleSet{}, about: []string{
		fmt.Sprintf("What health checks and discovery need on cluster %s, as the user of its kubeconfig.", c.Name),
	}}
	for i := range cfg.Listeners {
		if l := &cfg.Listeners[i]; l.Cluster == c.Name && l.Mode == config.Single {
			r.about = append(r.about, fmt.Sprintf("Clients of the listener %s are this user, too: what they need is not included.",
				l.Name))
		}
	}
	path, _, _ := strings.Cut(c.HealthCheck.Path, "?")
	urls := union([]string{path}, []string{"/livez", "/livez/ping", "/api", "/apis"})
	r.rules.add("", Rule{URLs: urls, Verbs: []string{"get"}})
	r.rules.add("", Rule{
		Groups: []string{""}, Resources: []string{"namespaces"}, Names: []string{"kube-system"}, Verbs: []string{"get"},
	})
	r.rules.add("", Rule{
		Groups: []string{"apiregistration.k8s.io"}, Resources: []string{"apiservices"}, Verbs: []string{"list"},
	})
	if c.Discovery.Mode == config.DiscoverEndpoints {
		r.rules.add("default", Rule{
			Groups: []string{"discovery.k8s.io"}, Resources: []string{"endpointslices"}, Verbs: []string{"list"},
		})
	}
	return r
}

// ActingVerbs returns the impersonate-on:… verbs of constrained impersonation that a credential needs in a
// namespace.
func ActingVerbs(cfg *config.Configuration, n Needs, namespace string) (verbs []string) {
	r := Role{rules: ruleSet{}}
	r.addNeeds(cfg, n, true)
	for _, in := range []string{"", namespace} {
		for _, rule := range r.rules[in] {
			otherVerb := func(verb string) bool { return !strings.HasPrefix(verb, "impersonate-on:") }
			verbs = union(verbs, slices.DeleteFunc(slices.Clone(rule.Verbs), otherVerb))
		}
	}
	slices.Sort(verbs)
	return verbs
}

// NamespaceSamples returns one permission for each namespace in which a credential's policies need a
// Role. A cluster that denies the permission lacks that Role.
func NamespaceSamples(cfg *config.Configuration, n Needs, constrained bool) (all []Attributes) {
	r := Role{rules: ruleSet{}}
	r.addNeeds(cfg, n, constrained)
	for _, namespace := range r.rules.namespaces() {
		rules := r.rules[namespace]
		rule := rules[len(rules)-1] // the policies' rules come last
		if namespace == "" || len(rule.Groups) == 0 || len(rule.Resources) == 0 {
			continue
		}
		a := Attributes{Namespace: namespace, Verb: rule.Verbs[len(rule.Verbs)-1], Group: rule.Groups[0]}
		a.Resource, a.Subresource, _ = strings.Cut(rule.Resources[0], "/")
		if len(rule.Names) > 0 {
			a.Name = rule.Names[0]
		}
		if verb, _, _ := strings.Cut(a.Verb, ":"); verb != "impersonate" { // [Needs.Whom] covers impersonation rules
			all = append(all, a)
		}
	}
	return all
}
