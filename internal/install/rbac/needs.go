package rbac

import (
	"slices"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Needs are the permissions that a credential needs on a cluster, for the grants that use it.
type Needs struct {
	Cluster, Credential string
	// Whom the credential must be able to impersonate, each with the clients that need it.
	Whom map[Attributes][]string
	// Unconstrained are the clients that need the legacy verb impersonate.
	Unconstrained []string

	grants []clientGrant
	uses   []use
	// listsNamespaces is true if a grant has listNamespaces, for which the credential's own user
	// lists and watches namespaces.
	listsNamespaces bool
}

// clientGrant is a grant with its client.
type clientGrant struct {
	client *config.Client
	grant  *config.Grant
}

// use is an identity under which a client reaches the cluster, with the policy that applies.
type use struct {
	client string
	as     auth.Impersonation // none: the credential's own user
	mode   string
	policy string
}

// ByCredential returns what grants need of each credential, for each cluster on which they use it, in the
// order of the configuration.
func ByCredential(cfg *config.Configuration) map[string][]Needs {
	byCluster := make(map[string][]*Needs)
	for _, n := range needsOf(cfg, func(*config.Grant) bool { return true }) {
		byCluster[n.Cluster] = append(byCluster[n.Cluster], n)
	}
	all := make(map[string][]Needs)
	for i := range cfg.Clusters {
		for _, n := range byCluster[cfg.Clusters[i].Name] {
			all[n.Credential] = append(all[n.Credential], *n)
		}
	}
	return all
}

// credentialAt is the names of a credential, and of a cluster at which grants use it.
type credentialAt struct{ credential, cluster string }

// needsOn returns what the grants for a cluster need of each credential.
func needsOn(cfg *config.Configuration, cluster string) map[credentialAt]*Needs {
	return needsOf(cfg, func(g *config.Grant) bool { return g.Cluster == cluster })
}

// needsOf returns what the selected grants need. It visits each grant once, client by client. A refused grant
// needs nothing: its role would go to a user whom the file's author has not meant.
func needsOf(cfg *config.Configuration, selects func(*config.Grant) bool) map[credentialAt]*Needs {
	all := make(map[credentialAt]*Needs)
	for i := range cfg.Clients {
		client := &cfg.Clients[i]
		for j := range client.Grants {
			g := &client.Grants[j]
			if !selects(g) || g.Refused {
				continue
			}
			at := credentialAt{g.Credential, g.Cluster}
			if all[at] == nil {
				all[at] = newNeeds(at)
			}
			all[at].add(client, g)
		}
	}
	return all
}

func newNeeds(at credentialAt) *Needs {
	return &Needs{Cluster: at.cluster, Credential: at.credential, Whom: make(map[Attributes][]string)}
}

// only returns what some of the grants need.
func (n *Needs) only(selects func(*config.Grant) bool) Needs {
	part := newNeeds(credentialAt{n.Credential, n.Cluster})
	for _, g := range n.grants {
		if selects(g.grant) {
			part.add(g.client, g.grant)
		}
	}
	return *part
}

// add adds what one grant needs.
func (n *Needs) add(client *config.Client, g *config.Grant) {
	n.grants = append(n.grants, clientGrant{client, g})
	n.listsNamespaces = n.listsNamespaces || g.ListNamespaces == config.ListNamespacesAllowed
	n.use(client.Name, use{as: g.Impersonate, mode: modeOf(g.Impersonate), policy: g.Policy})
	for _, user := range client.AllowImpersonation.Users {
		u := use{as: auth.Impersonation{User: user, Groups: client.AllowImpersonation.Groups}, policy: g.Policy}
		// The client may ask for a service account or node without groups.
		u.mode = modeOf(auth.Impersonation{User: user})
		if slices.Contains(u.as.Groups, masters) {
			u.mode = legacy
		}
		n.use(client.Name, u)
	}
}

func (n *Needs) use(client string, u use) {
	u.client = client
	n.uses = append(n.uses, u)
	if u.mode == legacy {
		n.Unconstrained = appendClient(n.Unconstrained, client)
	}
	for _, a := range attributes(u.as) {
		n.Whom[a] = appendClient(n.Whom[a], client)
	}
}

// appendClient adds a client to a list once. The uses of a client are adjacent, so only the last entry
// can be the same.
func appendClient(clients []string, client string) []string {
	if len(clients) > 0 && clients[len(clients)-1] == client {
		return clients
	}
	return append(clients, client)
}

// Users returns users with which impersonation can be tried.
func (n *Needs) Users() (users []*header.As) {
	for _, u := range n.uses {
		if u.mode == serviceAccount || u.mode == arbitraryNode {
			u.as.Groups = nil // these modes allow the name alone
		}
		users = append(users, whoami.Users(u.as)...)
	}
	return users
}

// Escalation says why a role for these needs lets the credential become an administrator of the
// cluster, and how to prevent that; both are "" if it does not. Constrained is whether the cluster
// has constrained impersonation, which rules out system:masters, but no other administrator.
// masters reports whether the roles allow impersonating system:masters.
func (n *Needs) Escalation(constrained bool) (why, remedy string, masters bool) {
	var named, anyGroup, anyUser []string // clients
	limit := " (only for requests that its clients' policies allow)"
	anyMasters := false
	for _, u := range n.uses {
		for _, a := range attributes(u.as) {
			if a.Name == "" && (!constrained || u.mode == legacy) {
				limit = ""
				anyMasters = anyMasters || a.Resource == "groups"
			}
			switch a {
			case Masters:
				named = appendClient(named, u.client)
			case Attributes{Verb: "impersonate", Resource: "groups"}:
				anyGroup = appendClient(anyGroup, u.client)
			case Attributes{Verb: "impersonate", Resource: "users"}:
				anyUser = appendClient(anyUser, u.client)
			}
		}
	}
	const listGroups = "list the groups in groupsFrom.allow by their full names, and renew the roles"
	switch {
	case len(named) > 0:
		return "impersonate the group system:masters, which is named for " + message.List(named),
			"name another group, and bind that to the ClusterRole cluster-admin: a binding can be deleted", true
	case anyMasters:
		return "impersonate any group, system:masters included, as RBAC has no patterns and groupsFrom.allow has one for " + message.List(anyGroup), listGroups, true
	case len(anyUser) > 0:
		return "impersonate any user, administrators and the control plane included" + limit +
				", as names are not known in advance for " + message.List(anyUser),
			"make each person a client, or pass on their own tokens with a credential that has caller: true", false
	case len(anyGroup) > 0:
		return "impersonate groups of administrators" + limit +
			", as RBAC has no patterns and groupsFrom.allow has one for " + message.List(anyGroup), listGroups, false
	}
	return "", "", false
}

// impersonatesAnyName reports whether some users or groups to impersonate are not known by name in advance.
func (n *Needs) impersonatesAnyName() bool {
	for a := range n.Whom {
		if a.Name == "" {
			return true
		}
	}
	return false
}
