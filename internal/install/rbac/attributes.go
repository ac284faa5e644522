package rbac

import (
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
)

// Attributes are the resourceAttributes of a SelfSubjectAccessReview for impersonating one user, group,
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

// The impersonation modes. The first three belong to constrained impersonation, and each has its own
// verbs. legacy uses the verb impersonate. With itself, requests run as the credential's own user.
const (
	userInfo       = "user-info"
	serviceAccount = "serviceaccount"
	arbitraryNode  = "arbitrary-node"
	legacy         = "legacy"
	itself         = "itself"
)

const authentication = "authentication.k8s.io"

// Constrained returns the equivalent attributes for constrained impersonation.
func (a Attributes) Constrained() Attributes {
	mode := userInfo
	switch node, isNode := strings.CutPrefix(a.Name, nodePrefix); {
	case a.Resource == "serviceaccounts":
		mode = serviceAccount
	case a.Resource == "users" && isNode:
		mode = arbitraryNode
		a.Resource = "nodes"
		a.Name = node
	}
	a.Verb = "impersonate:" + mode
	a.Group = authentication
	return a
}

// Masters is the permission to impersonate the group system:masters.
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

// modeOf returns the impersonation mode for a user. The modes for service accounts and nodes allow no
// groups, UID or extras, and no constrained mode allows system:masters.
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

// attributes returns the authorization checks that the API server makes for legacy impersonation of a user.
func attributes(as auth.Impersonation) (all []Attributes) {
	if namespace, name, ok := account(as.User); ok {
		all = append(all, Attributes{Resource: "serviceaccounts", Namespace: namespace, Name: name})
	} else if as.User != "" {
		all = append(all, Attributes{Resource: "users", Name: nameOrAny(as.User, header.PersonMark)})
	}
	for _, group := range as.Groups {
		all = append(all, Attributes{Resource: "groups", Name: group})
	}
	if from := as.GroupsFrom; from != nil {
		for _, pattern := range from.Allow {
			all = append(all, Attributes{Resource: "groups", Name: nameOrAny(from.Prefix+pattern, "*")})
		}
	}
	if as.UID != "" {
		all = append(all, Attributes{Group: authentication, Resource: "uids", Name: as.UID})
	}
	for key, values := range as.Extra {
		for _, value := range values { // keys travel in header names, and so arrive in lower case
			all = append(all, Attributes{
				Group: authentication, Resource: "userextras", Subresource: strings.ToLower(key), Name: value,
			})
		}
	}
	for i := range all {
		all[i].Verb = "impersonate"
	}
	return all
}

// nameOrAny returns name, or "" (any name) if it contains the wildcard or placeholder mark.
func nameOrAny(name, mark string) string {
	if strings.Contains(name, mark) {
		return ""
	}
	return name
}
