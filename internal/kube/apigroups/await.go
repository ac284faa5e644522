package apigroups

import (
	"context"
	"time"
)

// awaitTimeout bounds the wait of a request for a refresh.
const awaitTimeout = 5 * time.Second

// ClusterWide reports whether the cluster is known to have a resource that is in no namespace. If
// the resource may be newer than the table, ClusterWide waits for a refresh, for at most 5 s.
func (t *Table) ClusterWide(ctx context.Context, apiGroup, resource string) bool {
	find := func() (clusterWide, known bool) {
		if g := t.view.Load().groups[apiGroup]; g != nil {
			_, known = g.resources[resource]
			return g.clusterWide[resource], known
		}
		return false, false
	}
	if !Builtin(apiGroup) && validName(apiGroup) && validName(resource) {
		t.await(ctx, func() bool { _, known := find(); return known || t.undiscovered.Load() })
	}
	clusterWide, _ := find()
	return clusterWide
}

// AwaitOwner waits, for at most 5 s, until the table can tell who answers for a group and version.
func (t *Table) AwaitOwner(ctx context.Context, apiGroup, version string) {
	t.await(ctx, func() bool { return !t.Unknown(apiGroup, version) })
}

// await waits for the first refresh, and then for a further one, unless known is true before that.
// It does not wait if nobody runs the table.
func (t *Table) await(ctx context.Context, known func() bool) {
	if known() || !t.running.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	for _, refreshed := range []func() <-chan struct{}{func() <-chan struct{} { return t.first }, t.RefreshSoon} {
		select {
		case <-refreshed():
		case <-ctx.Done():
			return
		}
		if known() {
			return
		}
	}
}
