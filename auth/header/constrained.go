package header

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// Unconstrainable returns why the constrained impersonation of Kubernetes 1.36 (KEP-5284) refuses
// the user, whatever the roles allow; "" if it does not. Such a user needs the verb impersonate.
// The rules are those of k8s.io/apiserver, pkg/endpoints/filters/impersonation/mode.go.
func (u User) Unconstrainable() string {
	serviceAccount := strings.HasPrefix(u.User, "system:serviceaccount:") && strings.Count(u.User, ":") > 2
	node := strings.HasPrefix(u.User, "system:node:")
	switch {
	case (serviceAccount || node) && (u.UID != "" || len(u.Groups)+len(u.Extra) > 0):
		return "a service account or a node with groups, a UID or extras"
	case slices.Contains(u.Groups, "system:masters"):
		return "the group system:masters"
	case slices.Contains(u.Groups, ""):
		return "a group without a name"
	}
	for _, key := range slices.Sorted(maps.Keys(u.Extra)) {
		values := u.Extra[key]
		if len(values) == 0 {
			continue // no header is sent
		}
		switch {
		case len(validation.IsDomainPrefixedPath(field.NewPath("extra"), strings.ToLower(key))) > 0: // header names ignore case
			return fmt.Sprintf("the extra %q, whose key is not of the form example.org/name", key)
		case slices.Contains(values, ""):
			return fmt.Sprintf("an empty value of the extra %q", key)
		}
	}
	return ""
}
