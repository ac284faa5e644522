package rbac

import (
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
)

// Attributes are those of a SelfSubjectAccessReview about impersonating one user, group,
// UID or extra. See
// https://kubernetes.io/docs/reference/access-authn-authz/authentication/#user-impersonation
type Attributes struct {
	Verb        string `json:"verb"`
	Group       string `json:"group,omitempty"`
	Resource    string `json:"resource"`
	Subresource string `json:"subresource,omitempty"`
	Namespace   string `json:"namespace,omitempty"`
	Name        string `json:"name"`
}

// String describes it in words, such as "user alice".
func (a Attributes) String() string {
	kind := strings.TrimSuffix(a.Resource, "s")
	if a.Name == "" {
		return "any " + kind
	}
	switch a.Resource {
	case "serviceaccounts":
		return "service account " + a.Namespace + "/" + a.Name
	case "uids":
		kind = "UID"
	case "userextras":
		return "extra " + a.Subresource + "=" + a.Name
	}
	return kind + " " + a.Name
}

// How a cluster is called as a user: by a mode of constrained impersonation, each with verbs
// of its own; by the verb impersonate; or as the credential's own user.
const (
	userInfo       = "user-info"
	serviceAccount = "serviceaccount"
	arbitraryNode  = "arbitrary-node"
	legacy         = "legacy"
	itself         = "itself"
)

const authentication = "authentication.k8s.io"

// Constrained returns the equivalent question for constrained impersonation.
func (a Attributes) Constrained() Attributes {
	mode := userInfo
	switch node, isNode := strings.CutPrefix(a.Name, nodePrefix); {
	case a.Resource == "serviceaccounts":
		mode = serviceAccount
	case a.Resource == "users" && isNode:
		mode, a.Resource, a.Name = arbitraryNode, "nodes", node
	}
	a.Verb, a.Group = "impersonate:"+mode, authentication
	return a
}

// Masters is whether the group that may do everything can be impersonated.
var Masters = Attributes{Verb: "impersonate", Resource: "groups", Name: masters}

const (
	accountPrefix = "system:serviceaccount:"
	nodePrefix    = "system:node:"
	masters       = "system:masters"
)

// account splits the user name of a service account.
func account(user string) (namespace, name string, ok bool) {
	if rest, found := strings.CutPrefix(user, accountPrefix); found {
		return strings.Cut(rest, ":")
	}
	return "", "", false
}

// modeOf returns how a user can be impersonated. Service accounts and nodes have modes that
// allow the name alone; system:masters has none.
func modeOf(as auth.Impersonation) string {
	if as.User == "" {
		return itself
	}
	mode := userInfo
	if _, _, ok := account(as.User); ok {
		mode = serviceAccount
	} else if strings.HasPrefix(as.User, nodePrefix) {
		mode = arbitraryNode
	}
	if (header.User{User: as.User, UID: as.UID, Groups: as.Groups, Extra: as.Extra}).Unconstrainable() != "" {
		return legacy
	}
	return mode
}

// attributes are the questions that the API server asks about a user, with the verb
// impersonate.
func attributes(as auth.Impersonation) (all []Attributes) {
	if namespace, name, ok := account(as.User); ok {
		all = append(all, Attributes{Resource: "serviceaccounts", Namespace: namespace, Name: name})
	} else if as.User != "" {
		all = append(all, Attributes{Resource: "users", Name: known(as.User, header.PersonMark)})
	}
	for _, group := range as.Groups {
		all = append(all, Attributes{Resource: "groups", Name: group})
	}
	if from := as.GroupsFrom; from != nil {
		for _, pattern := range from.Allow {
			all = append(all, Attributes{Resource: "groups", Name: known(from.Prefix+pattern, "*")})
		}
	}
	if as.UID != "" {
		all = append(all, Attributes{Group: authentication, Resource: "uids", Name: as.UID})
	}
	for key, values := range as.Extra {
		for _, value := range values { // a header's name keeps no upper case
			all = append(all, Attributes{Group: authentication, Resource: "userextras", Subresource: strings.ToLower(key), Name: value})
		}
	}
	for i := range all {
		all[i].Verb = "impersonate"
	}
	return all
}

// known returns a name, or "" for any if it stands for many.
func known(name, mark string) string {
	if strings.Contains(name, mark) {
		return ""
	}
	return name
}
