package setup

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/yamledit"
)

// The policies that the configuration's template defines.
const (
	readOnly   = "read-only"
	everything = "everything"
)

// PolicyNames returns the policies that a new user can get.
func PolicyNames(cfg *config.Configuration) []string {
	names := []string{readOnly, everything}
	for _, p := range cfg.Policies {
		if !slices.Contains(names, p.Name) {
			names = append(names, p.Name)
		}
	}
	return names
}

// builtInPolicy returns a policy of the template.
func builtInPolicy(name string) (_ yamledit.Node, ok bool) {
	if name != readOnly && name != everything {
		return yamledit.Node{}, false
	}
	text, err := render("policy", name)
	if err != nil {
		return yamledit.Node{}, false
	}
	return yamledit.Literal(string(text)).Item(0), true
}

// ensurePolicy adds a built-in policy, unless the configuration has a policy of that name.
func (e *configEdit) ensurePolicy(name string) error {
	for _, p := range e.Old.Policies {
		if p.Name == name {
			return nil
		}
	}
	policy, ok := builtInPolicy(name)
	if !ok {
		return fmt.Errorf("--policy: there is no policy %q: choose among %s", name, message.List(PolicyNames(e.Old)))
	}
	e.Root.List("policies").AddNode(policy)
	return nil
}

// removePolicies removes unused, unmodified built-in policies, but never the configuration's only policy.
// [configEdit.ensurePolicy] can add them again.
func (e *configEdit) removePolicies(unused func(name string) bool) {
	list := e.Root.Field("policies")
	e.Root.RemoveItems("policies", func(i int) bool {
		name := e.Old.Policies[i].Name
		return unused(name) && len(list.Content) > 1 && isUnmodified(name, list.Item(i))
	})
}

// isUnmodified reports whether a policy is a built-in one, in either form that a configuration may have: read-only
// may lack its second exception.
func isUnmodified(name string, policy yamledit.Node) bool {
	original, ok := builtInPolicy(name)
	if !ok {
		return false
	}
	shorter := original.Clone()
	if name == readOnly {
		exceptions := shorter.Field("rules").Item(0).Field("except")
		exceptions.Content = exceptions.Content[:1] // without OpenShift's imagestreams/secrets
	}
	return reflect.DeepEqual(policy.Clone(), original.Clone()) || reflect.DeepEqual(policy.Clone(), shorter)
}

// narrowerThanRole returns a warning if a policy refuses what a ClusterRole is likely to allow.
func narrowerThanRole(policy, clusterRole string) []string {
	if policy != readOnly || clusterRole == "" || clusterRole == "view" {
		return nil
	}
	return []string{fmt.Sprintf("the policy read-only refuses writes, exec and Secrets, even where the ClusterRole %s "+
		"allows them. With --policy=everything, the cluster's RBAC alone decides; to change the policy now, "+
		"edit the grant's policy in the configuration (docs/policies.md)", clusterRole)}
}
