package rbac

import (
	"fmt"
	"strings"
)

const rbacGroup = "rbac.authorization.k8s.io"

// Subject is whom a role is bound to.
type Subject struct {
	APIGroup  string `yaml:"apiGroup,omitempty"`
	Kind      string `yaml:"kind"`
	Namespace string `yaml:"namespace,omitempty"`
	Name      string `yaml:"name"`
}

// SubjectOf returns the subject for a user name, as a cluster knows it.
func SubjectOf(user string) Subject {
	if namespace, name, ok := account(user); ok {
		return Subject{Kind: "ServiceAccount", Namespace: namespace, Name: name}
	}
	return Subject{APIGroup: rbacGroup, Kind: "User", Name: user}
}

// ParseSubject reads User:NAME, Group:NAME or ServiceAccount:NAMESPACE/NAME. The case of the kind
// does not matter.
func ParseSubject(text string) (Subject, error) {
	kind, name, _ := strings.Cut(text, ":")
	switch strings.ToLower(kind) {
	case "user":
		if name != "" {
			return SubjectOf(name), nil
		}
	case "group":
		if name != "" {
			return Subject{APIGroup: rbacGroup, Kind: "Group", Name: name}, nil
		}
	case "serviceaccount":
		if namespace, name, _ := strings.Cut(name, "/"); namespace != "" && name != "" && !strings.ContainsAny(name, "/:") {
			return Subject{Kind: "ServiceAccount", Namespace: namespace, Name: name}, nil
		}
	}
	return Subject{}, fmt.Errorf("%q: want User:NAME, Group:NAME or ServiceAccount:NAMESPACE/NAME", text)
}
