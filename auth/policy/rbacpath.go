package policy

import "strings"

// inRBACName reports whether path[i] is in the name of a Role, ClusterRole, RoleBinding or ClusterRoleBinding, and
// that name ends the path. Such a name may have a backslash, as Windows accounts do. These resources have no
// subresources, so a gateway that takes the backslash for a slash reaches nothing else.
func inRBACName(path string, i int) bool {
	lastSlash := strings.LastIndexByte(path, '/')
	resource, found := strings.CutPrefix(path[:lastSlash], "/apis/rbac.authorization.k8s.io/v1/")
	if !found || i < lastSlash {
		return false
	}
	if namespaced, found := strings.CutPrefix(resource, "namespaces/"); found {
		_, resource, _ = strings.Cut(namespaced, "/")
		return resource == "roles" || resource == "rolebindings"
	}
	return resource == "clusterroles" || resource == "clusterrolebindings"
}
