package cluster

import (
	"net/url"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// KnownHost is a kuberelay host that a command can connect to.
type KnownHost struct {
	URL        *url.URL // with the path of the kubeconfig's server
	ServerName string   // the name that its certificate must have; empty without TLS
	Advertised bool     // false for a shared name, and for an API server
}

// KnownHosts returns the servers that kuberelay proxy would start with, for commands that connect without a
// proxy. The kubeconfig's server comes first, followed by the hosts that the kubeconfig lists (seeds) and
// those in the cache directory. Removed hosts are omitted. The result is never empty.
func KnownHosts(e *auth.Endpoint, seeds []string, directory string) (all []KnownHost) {
	members, order, _ := membersOf(e, nil, nil, discovery.ServerList{}) // only configured servers can be invalid
	var advertised []hosts.Member
	if discovery.VerifiesCerts(e) {
		cache := discovery.Cache{Directory: directory, Log: zap.NewNop()}
		hostList := hosts.NewService(seeds, cache.LoadHosts(e.Origin))
		advertised = hostList.Members()
		order = dropHosts(members, addHosts(members, order, e, advertised), hostList.Removed())
	}
	for _, id := range order {
		h := KnownHost{URL: members[id].url, Advertised: members[id].isAmong(advertised)}
		if tls := members[id].tls; tls != nil {
			h.ServerName = tls.ServerName
		}
		all = append(all, h)
	}
	return all
}

// ListsServer reports whether a kubeconfig's server is among the hosts that the kubeconfig lists.
func ListsServer(e *auth.Endpoint, seeds []string) bool {
	return slices.ContainsFunc(hosts.NewService(seeds, nil).Members(), func(h hosts.Member) bool {
		return strings.EqualFold(h.ID, upstream.HostPort(e.URL))
	})
}
