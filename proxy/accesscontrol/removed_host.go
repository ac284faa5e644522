package accesscontrol

import (
	"net/http"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

func (l *Listener) onRemovedHost() bool { return l.HostRemoved != nil && l.HostRemoved() }

// respondAsRemoved is how a single listener of a removed host responds to every request.
func (l *Listener) respondAsRemoved(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Connection", "close") // a load balancer sends the next connection elsewhere
	l.deny(w, r, admin.DeniedHostRemoved, localreply.HostRemoved())
}

// respondAsRemoved is how a shared listener of a removed host responds to every request. It still serves probes
// and the list of hosts, from which proxies learn of the other hosts. It refuses the rest without authentication:
// a 401 from an outdated configuration would stop a client that the other hosts serve.
func (in *incoming) respondAsRemoved(escaped string) {
	if in.listener.Shared.List != nil && isHostsRequest(in.r, escaped) && trimCluster(escaped) != hosts.GroupsPath {
		in.serveHosts(escaped)
		return
	}
	in.deny(admin.DeniedHostRemoved, localreply.HostRemoved())
}
