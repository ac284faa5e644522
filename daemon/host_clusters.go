package daemon

import (
	"context"
	"crypto/sha256"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// hiddenUIDInterval is how often a host with peers asks a cluster for a UID that its probes were
// not allowed to read.
const hiddenUIDInterval = 10 * time.Second

var clusterUIDGuard = guard.At("UIDs of clusters")

// clusterHashes returns, by name, a hash of the UID of each cluster whose UID is known.
func (h *host) clusterHashes(g *generation) map[string]string {
	hashes := make(map[string]string)
	for _, c := range g.clusters {
		uid, hidden := c.UID()
		if late := h.lateUIDs.Load(); late != nil && hidden {
			uid = (*late)[c]
		}
		if uid == "" {
			uid = c.CachedUID()
		}
		if uid != "" {
			sum := sha256.Sum256([]byte(uid))
			hashes[c.Config().Name] = string(sum[:8])
		}
	}
	return hashes
}

// readHiddenUIDs periodically reads the cluster UIDs that probes were forbidden to read, and stores them in
// lateUIDs, until ctx ends. After kuberelay clusters add, a host probes the cluster before its RBAC roles
// are applied, and probes request the UID again only on a new connection.
func (h *host) readHiddenUIDs(ctx context.Context) {
	tick := time.NewTicker(hiddenUIDInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		var work sync.WaitGroup
		clusters := h.current.Load().clusters
		uids := make([]string, len(clusters))
		for i, c := range clusters {
			if _, hidden := c.UID(); hidden && h.hasPeers() {
				clusterUIDGuard.GoIn(&work, func() { uids[i] = readUID(ctx, c) })
			}
		}
		work.Wait()
		late := make(map[*cluster.Cluster]string)
		for i, c := range clusters {
			late[c] = uids[i]
		}
		h.lateUIDs.Store(&late)
	}
}

// readUID returns the UID of a cluster's namespace kube-system; "" if it cannot be read.
func readUID(ctx context.Context, c *cluster.Cluster) string {
	ctx, cancel := context.WithTimeout(ctx, hiddenUIDInterval)
	defer cancel()
	body, _, _ := c.Route().Get(ctx, clusteruid.Target, "application/json") // after an error, there is no UID
	uid, _ := clusteruid.Parse(body)
	return uid
}
