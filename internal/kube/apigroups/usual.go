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
