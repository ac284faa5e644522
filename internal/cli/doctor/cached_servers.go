package doctor

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/daemon/cluster"
)

// useCacheOf makes the doctor read the discovery cache that kuberelay serve keeps for a configuration.
func (d *doctor) useCacheOf(cfg *config.Configuration) {
	if cfg != nil && cfg.StateFile != "" {
		d.options.CacheDirectory = filepath.Dir(cfg.StateFile)
	}
}

// readCache returns the servers that a proxy would know without asking the cluster.
func (d *doctor) readCache(s *clusterState) cluster.CachedServers {
	if s.viaHosts || s.config.Discovery.Mode != config.DiscoverEndpoints {
		return cluster.CachedServers{}
	}
	return cluster.ReadCache(d.options.CacheDirectory, s.endpoint)
}

// discovered returns a server for each address that is not among the known ones.
func (s *clusterState) discovered(addresses []string, perNode bool, known []*server) (more []*server) {
	own := s.endpoint.URL
	for _, address := range addresses {
		if !slices.ContainsFunc(known, func(k *server) bool { return k.id == address }) {
			u := &url.URL{Scheme: own.Scheme, Host: address, Path: own.Path, RawPath: own.RawPath}
			more = append(more, &server{id: address, url: u, serverName: own.Hostname(), discovered: true, perNode: perNode})
		}
	}
	return more
}

// examineCached examines servers from the cache. Their addresses may have been reassigned, so they count only
// if they return the cluster's UID, where that is known.
func (d *doctor) examineCached(
	ctx context.Context, s *clusterState, addresses []string, known []*server,
) ([]*server, []Finding) {
	servers := s.discovered(addresses, s.cached.PerNode, known)
	return servers, inParallel(servers, func(target *server) []Finding {
		f := &findings{of: "cluster " + s.config.Name + ", " + target.id, list: d.server(ctx, s, target)}
		if target.ready && s.cached.UID != "" && s.uidAt(ctx, target) != s.cached.UID {
			target.ready = false
			f.warn("servers", "check whether the address was reassigned", "is not used: it does not return the cluster's UID")
		}
		return f.list
	})
}

// uidAt returns the UID of the namespace kube-system, or "" if the server does not return it.
func (s *clusterState) uidAt(ctx context.Context, target *server) string {
	var namespace struct{ Metadata struct{ UID string } }
	a, err := s.requestAt(ctx, target, nil, http.MethodGet, "/api/v1/namespaces/kube-system", nil)
	if err != nil || json.Unmarshal(a.body, &namespace) != nil {
		return ""
	}
	return namespace.Metadata.UID
}

// responding returns the servers that accept requests, with the healthy ones first.
func responding(servers []*server) []*server {
	var healthy, failing []*server
	for _, target := range servers {
		if target.ready && target.failing {
			failing = append(failing, target)
		} else if target.ready {
			healthy = append(healthy, target)
		}
	}
	return append(healthy, failing...)
}
