package rbac

import (
	"bytes"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"
)

// ManagedBy are the labels that let people find the objects that are no longer needed.
var ManagedBy = map[string]string{"app.kubernetes.io/managed-by": "kuberelay"}

type metadata struct {
	Name      string            `yaml:"name"`
	Namespace string            `yaml:"namespace,omitempty"`
	Labels    map[string]string `yaml:"labels"`
}

type roleRef struct {
	APIGroup string `yaml:"apiGroup"`
	Kind     string `yaml:"kind"`
	Name     string `yaml:"name"`
}

// object is a role or a binding of rbac.authorization.k8s.io/v1.
type object struct {
	APIVersion string    `yaml:"apiVersion"`
	Kind       string    `yaml:"kind"`
	Metadata   metadata  `yaml:"metadata"`
	Rules      []Rule    `yaml:"rules,omitempty"`
	RoleRef    *roleRef  `yaml:"roleRef,omitempty"`
	Subjects   []Subject `yaml:"subjects,omitempty"`
}

func (o object) write(b *bytes.Buffer) error {
	o.APIVersion = rbacGroup + "/v1"
	e := yaml.NewEncoder(b)
	e.SetIndent(2)
	return e.Encode(o)
}

// Binding returns a ClusterRoleBinding of users and groups to a ClusterRole, as a YAML document.
func Binding(name, clusterRole string, users []string, groups ...string) ([]byte, error) {
	o := object{
		Kind: "ClusterRoleBinding", Metadata: metadata{Name: name, Labels: ManagedBy},
		RoleRef: &roleRef{rbacGroup, "ClusterRole", clusterRole},
	}
	for _, user := range users {
		o.Subjects = append(o.Subjects, SubjectOf(user))
	}
	for _, group := range groups {
		o.Subjects = append(o.Subjects, Subject{APIGroup: rbacGroup, Kind: "Group", Name: group})
	}
	var b bytes.Buffer
	err := o.write(&b)
	return b.Bytes(), err
}

// Manifest returns the role as YAML documents for kubectl apply: a ClusterRole, a Role for each
// namespace that has rules of its own, and their bindings to a subject.
func (r Role) Manifest(to Subject) ([]byte, error) {
	var b bytes.Buffer
	for _, paragraph := range r.about {
		for line := range strings.SplitSeq(paragraph, "\n") {
			fmt.Fprintf(&b, "# %s\n", line)
		}
	}
	for _, namespace := range r.rules.namespaces() {
		kind := "Role"
		if namespace == "" {
			kind = "ClusterRole"
		}
		m := metadata{Name: r.name, Namespace: namespace, Labels: ManagedBy}
		for _, o := range []object{
			{Kind: kind, Metadata: m, Rules: r.rules[namespace]},
			{Kind: kind + "Binding", Metadata: m, RoleRef: &roleRef{rbacGroup, kind, r.name}, Subjects: []Subject{to}},
		} {
			if err := o.write(&b); err != nil {
				return nil, err
			}
			b.WriteString("---\n")
		}
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("---\n")), nil
}
