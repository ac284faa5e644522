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

// AwaitOwner waits, for at most 5 s, until the table can tell who serves a group and version.
func (t *Table) AwaitOwner(ctx context.Context, apiGroup, version string) {
	t.await(ctx, func() bool { return !t.Unknown(apiGroup, version) })
}

// AwaitAPIServices waits, for at most 5 s, until the cluster has returned or refused its list of
// APIServices, and reports whether it has.
func (t *Table) AwaitAPIServices(ctx context.Context) bool {
	responded := func() bool { return t.view.Load().own != nil || t.unlisted.Load() }
	t.await(ctx, responded)
	return responded()
}

// await waits until known returns true, but at most for the first refresh and one more. It does not wait
// unless [Table.Run] has been called.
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
