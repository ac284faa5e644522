package cluster

import (
	"net/url"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// KnownHost is a server at which a command can reach a service.
type KnownHost struct {
	URL        *url.URL // with the path of the kubeconfig's server
	ServerName string   // for which its certificate must verify; "" without TLS
}

// KnownHosts returns the servers that kuberelay proxy would start with, for commands that need no
// proxy: the kubeconfig's server, then the hosts that the kubeconfig lists (seeds) and those that
// proxies have remembered in a cache directory. Removed hosts are left out. The result is never empty.
func KnownHosts(e *auth.Endpoint, seeds []string, directory string) (all []KnownHost) {
	members, order, _ := membersOf(e, nil, nil, serverList{}) // only configured servers can be invalid
	if verifies(e) {
		service := hosts.NewService(seeds, discoveryCache{directory: directory, log: zap.NewNop()}.read(hostsFile, e.Origin))
		order = dropHosts(members, addHosts(members, order, e, service.Members()), service.Removed())
	}
	for _, id := range order {
		h := KnownHost{URL: members[id].url}
		if tls := members[id].tls; tls != nil {
			h.ServerName = tls.ServerName
		}
		all = append(all, h)
	}
	return all
}
