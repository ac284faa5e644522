package doctor

import (
	"net/url"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
)

// useCacheOf makes the doctor read the discovery cache that kuberelay serve keeps for a configuration.
func (d *doctor) useCacheOf(cfg *config.Configuration) {
	if cfg != nil && cfg.StateFile != "" {
		d.options.CacheDirectory = filepath.Dir(cfg.StateFile)
	}
}

// readCache returns the servers that a proxy would know without asking the cluster.
func (d *doctor) readCache(s *clusterState) discovery.CachedServers {
	if s.viaHosts || s.config.Discovery.Mode != config.DiscoverEndpoints {
		return discovery.CachedServers{}
	}
	return discovery.ReadCache(d.options.CacheDirectory, s.endpoint)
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
