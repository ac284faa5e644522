package rbac

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// A direct grant is one without impersonation. Its role gives the credential's own user all that the
// grant's policy allows, and that user may be a person who also reaches the cluster without kuberelay.

// withoutGrants returns a copy of a configuration that lacks some grants.
func withoutGrants(cfg *config.Configuration, unwanted func(config.Grant) bool) *config.Configuration {
	next := *cfg
	next.Clients = slices.Clone(cfg.Clients)
	for i := range next.Clients {
		next.Clients[i].Grants = slices.DeleteFunc(slices.Clone(next.Clients[i].Grants), unwanted)
	}
	return &next
}

func isDirect(g *config.Grant) bool { return g.Impersonate.User == "" }

// directRole is the role that a credential's direct grants need on one cluster.
type directRole struct {
	credential *auth.CredentialConfig
	rules      ruleSet
}

// newDirectRole returns the role for needs that only direct grants have.
func newDirectRole(cfg *config.Configuration, credential *auth.CredentialConfig, direct Needs) directRole {
	r := Role{rules: ruleSet{}}
	r.addNeeds(cfg, direct, false)
	return directRole{credential, r.rules}
}

// directRoles returns the roles that a cluster's direct grants need.
func directRoles(cfg *config.Configuration, cluster string) (all []directRole) {
	needs := needsOf(cfg, func(g *config.Grant) bool { return g.Cluster == cluster && isDirect(g) })
	for i := range cfg.Credentials {
		c := &cfg.Credentials[i]
		if n := needs[credentialAt{c.Name, cluster}]; n != nil && !c.Caller {
			all = append(all, newDirectRole(cfg, c, *n))
		}
	}
	return all
}

// whyUnsafe says why the role is unsafe to print by default; "" if it is safe. user is the name of the
// credential's user, if that is known.
func (r directRole) whyUnsafe(user string) string {
	switch {
	case r.credential.Kubeconfig != nil && usercred.IsFile(r.credential.Kubeconfig.Path):
		return "it is a user's own credential, whose permissions the role would widen"
	case r.rules.allowsEverything():
		return "the role would allow its user everything"
	case user != "" && SubjectOf(user).Kind != "ServiceAccount":
		return fmt.Sprintf("its user %q is not a service account, and may be a person", user)
	}
	return ""
}

// WithoutUnsafeGrants returns a copy of cfg without the cluster's direct grants whose roles are unsafe to
// print by default, and a note for each omitted role. users maps credentials to their user names, where
// known.
func WithoutUnsafeGrants(
	cfg *config.Configuration, cluster string, users map[string]string,
) (_ *config.Configuration, notes []string) {
	omitted := make(map[string]bool)
	for _, r := range directRoles(cfg, cluster) {
		name := r.credential.Name
		if why := r.whyUnsafe(users[name]); why != "" {
			omitted[name] = true
			notes = append(notes, fmt.Sprintf("credential %s gets no role for its grants without impersonation: %s "+
				"(kuberelay rbac --credential=%[1]s prints the omitted role)", name, why))
		}
	}
	return withoutGrants(cfg, func(g config.Grant) bool {
		return g.Cluster == cluster && isDirect(&g) && omitted[g.Credential]
	}), notes
}

// Printed returns the part of a credential's needs that remains after [WithoutUnsafeGrants]. It does not visit
// the grants of other credentials or clusters. user is the name of the credential's user, if that is known.
func (n *Needs) Printed(cfg *config.Configuration, credential *auth.CredentialConfig, user string) Needs {
	if credential.Caller || newDirectRole(cfg, credential, n.only(isDirect)).whyUnsafe(user) == "" {
		return *n
	}
	return n.only(func(g *config.Grant) bool { return !isDirect(g) })
}

// RefusedGrants returns a note that names the clients with a refused grant for a cluster, or "" if there are none.
func RefusedGrants(cfg *config.Configuration, cluster string) string {
	var clients []string
	for i := range cfg.Clients {
		if slices.ContainsFunc(cfg.Clients[i].Grants, func(g config.Grant) bool { return g.Refused && g.Cluster == cluster }) {
			clients = append(clients, cfg.Clients[i].Name)
		}
	}
	if len(clients) == 0 {
		return ""
	}
	return "there are no roles for the refused grants of " + message.List(clients) + ": correct what kuberelay check reports"
}

// DirectPermissions describes, by credential, the permissions in the roles for a cluster's direct grants.
func DirectPermissions(cfg *config.Configuration, cluster string) map[string]string {
	notes := make(map[string]string)
	for _, r := range directRoles(cfg, cluster) {
		if len(r.rules) > 0 {
			notes[r.credential.Name] = fmt.Sprintf("the role of credential %s gives its own user these permissions, "+
				"which also apply without kuberelay: %s", r.credential.Name, r.rules)
		}
	}
	return notes
}

// allowsEverything reports whether the rules allow writing every resource in the cluster. Whoever may
// do that can get all other permissions.
func (s ruleSet) allowsEverything() bool {
	writes := func(verb string) bool { return verb == "create" || verb == "update" || verb == "patch" }
	return slices.ContainsFunc(s[""], func(r Rule) bool {
		return slices.Contains(r.Groups, wildcard) && slices.Contains(r.Resources, wildcard) && len(r.Names) == 0 &&
			slices.ContainsFunc(r.Verbs, writes)
	})
}

// String summarizes the rules on one line.
func (s ruleSet) String() string {
	var all []string
	for _, namespace := range s.namespaces() {
		for _, r := range s[namespace] {
			what := message.List(slices.Concat(r.Resources, r.URLs))
			if slices.Contains(r.Resources, wildcard) {
				what = fmt.Sprintf("all resources of the API groups %q", r.Groups)
			}
			if len(r.Names) > 0 {
				what += " named " + message.List(r.Names)
			}
			if namespace != "" {
				what += " in the namespace " + namespace
			}
			all = append(all, strings.Join(r.Verbs, ", ")+" on "+what)
		}
	}
	return strings.Join(all, "; ")
}
