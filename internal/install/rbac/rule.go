package rbac

import (
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"
)

// Rule is a PolicyRule of rbac.authorization.k8s.io/v1.
type Rule struct {
	Groups    []string `yaml:"apiGroups,omitempty"`
	Resources []string `yaml:"resources,omitempty"`
	Names     []string `yaml:"resourceNames,omitempty"`
	URLs      []string `yaml:"nonResourceURLs,omitempty"`
	Verbs     []string `yaml:"verbs"`

	hasName map[string]bool // has the Names once addNames has been called
}

// addNames adds the names that a rule lacks. A rule may have a name for each user.
func (r *Rule) addNames(names []string) {
	if r.hasName == nil {
		r.Names = slices.Clone(r.Names) // they may be a policy's
		r.hasName = make(map[string]bool)
		for _, name := range r.Names {
			r.hasName[name] = true
		}
	}
	for _, name := range names {
		if !r.hasName[name] {
			r.hasName[name] = true
			r.Names = append(r.Names, name)
		}
	}
}

// MarshalYAML writes a rule on one line.
func (r Rule) MarshalYAML() (any, error) {
	type plain Rule
	var node yaml.Node
	if err := node.Encode(plain(r)); err != nil {
		return nil, err
	}
	node.Style = yaml.FlowStyle
	return &node, nil
}

// ruleSet holds rules by namespace; "" is for the whole cluster.
type ruleSet map[string][]Rule

// add adds a rule, or extends the one that differs only in its names or in its verbs.
func (s ruleSet) add(namespace string, r Rule) {
	for i := range s[namespace] {
		old := &s[namespace][i]
		if !slices.Equal(old.Groups, r.Groups) || !slices.Equal(old.Resources, r.Resources) || !slices.Equal(old.URLs, r.URLs) {
			continue
		}
		switch {
		case slices.Equal(old.Names, r.Names):
			old.Verbs = union(old.Verbs, r.Verbs)
			return
		case slices.Equal(old.Verbs, r.Verbs) && len(old.Names) > 0 && len(r.Names) > 0:
			old.addNames(r.Names)
			return
		}
	}
	s[namespace] = append(s[namespace], r)
}

func union(a, b []string) []string {
	all := slices.Clone(a)
	for _, word := range b {
		if !slices.Contains(all, word) {
			all = append(all, word)
		}
	}
	return all
}

// namespaces returns the sorted namespaces that have rules; "" (cluster-wide) comes first.
func (s ruleSet) namespaces() []string { return slices.Sorted(maps.Keys(s)) }
