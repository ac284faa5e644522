package accesscontrol

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// discoveredGroups has the optional methods of a [forward.Groups]. They may block until the cluster's
// discovery documents have been read.
type discoveredGroups interface {
	// ClusterWide reports whether a resource is known to be cluster-scoped.
	ClusterWide(ctx context.Context, group, resource string) bool
	// AwaitOwner waits until it is known who serves the group version.
	AwaitOwner(ctx context.Context, group, version string)
	// APIServicesFailed reports whether the last attempt to list the APIServices has failed.
	APIServicesFailed() bool
}

var _ discoveredGroups = (*apigroups.Table)(nil)

// clusterWide reports whether the cluster says that the request's resource is cluster-scoped.
func clusterWide(ctx context.Context, on *forward.Cluster, r *policy.Request) bool {
	groups, ok := on.Groups.(discoveredGroups)
	return ok && groups.ClusterWide(ctx, r.Info.APIGroup, r.Info.Resource)
}

// correctScope removes the namespace from an access review about a cluster-wide custom resource, if
// that changes a grant's decision. kubectl auth can-i sends a namespace with every review.
func (s shared) correctScope(asked *policy.Request) {
	without := asked.WithoutNamespace()
	matters := false
	s.Caller.Access.activeGrants(s.Caller.Client, s.Caller.Cluster, time.Now(), func(g activeGrant) bool {
		matters = g.Policy.Decide(asked).Allowed != g.Policy.Decide(without).Allowed
		return !matters
	})
	if matters && clusterWide(s.HTTP.Context(), s.Cluster, asked) {
		*asked = *without
	}
}
