package apigroups

import (
	"maps"
	"slices"
	"strings"
)

// UsualGroups returns the groups of a plain Kubernetes, sorted.
func UsualGroups() []string { return slices.Sorted(maps.Keys(builtin)) }

// UsualResources returns the resources that a plain Kubernetes has in a group.
func UsualResources(apiGroup string) []string { return strings.Fields(builtin[apiGroup]) }

// UsualPlural returns the resource that is the plural of a name in one of the groups of a plain
// Kubernetes, or "" if there is none.
func UsualPlural(apiGroups []string, name string) string {
	for _, plural := range []string{name + "s", name + "es", strings.TrimSuffix(name, "y") + "ies"} {
		for _, group := range apiGroups {
			if has, _ := Usual(group, plural); has {
				return plural
			}
		}
	}
	return ""
}
