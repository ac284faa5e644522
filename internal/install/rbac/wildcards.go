package rbac

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
)

// unknownWildcards returns a rule's resources of the form NAME/* whose subresources are not known. RBAC cannot express
// that form, and an aggregated API, such as KubeVirt's, can have any subresources.
func unknownWildcards(policyName string, r policy.Rule) (all []string) {
	isAddOn := func(group string) bool { return !apigroups.Builtin(group) }
	if !slices.ContainsFunc(r.APIGroups, isAddOn) || slices.Contains(r.Resources, wildcard) {
		return nil
	}
	for _, resource := range r.Resources {
		if strings.HasSuffix(resource, "/"+wildcard) {
			all = append(all, fmt.Sprintf("%s (policy %s)", resource, policyName))
		}
	}
	return all
}

// aboutWildcards says what a credential's role lacks for its [unknownWildcards].
func aboutWildcards(credential string, wildcards []string) string {
	return fmt.Sprintf("the role of credential %s may lack subresources of %s, because RBAC has no NAME/*, and kuberelay knows "+
		"only those of built-in APIs. The cluster refuses what the role lacks, so list the subresources by name in the policy.",
		credential, strings.Join(wildcards, ", "))
}
