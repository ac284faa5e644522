package accesscontrol

import (
	"strings"

	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// A gateway such as Rancher serves a cluster's API below a path. Without
// --append-server-path, the clients of a single listener put that path into their requests.

// apiPath returns the part of a path that addresses the cluster's API, which is the path without
// the prefix from the server's URL. gateway is true if the path may belong to a gateway. kuberelay
// cannot know all of a gateway's paths.
func (l *Listener) apiPath(decoded string) (path string, gateway bool) {
	if l.AppendServerPath || strings.HasPrefix(decoded, "/api/v1/") || strings.HasPrefix(decoded, "/apis/") {
		return decoded, false
	}
	base := strings.TrimRight(l.Cluster.Upstreams.Endpoint().URL.Path, "/")
	if rest, ok := strings.CutPrefix(decoded, base); ok && base != "" && strings.HasPrefix(rest, "/") {
		return rest, true
	}
	return decoded, !strings.HasPrefix(decoded, "/api/") && (base != "" || forward.NestsAPI(decoded))
}

// rejectsBehindGateway applies the filter to the API's part of a gateway's path. The default
// patterns that reject exec and attach begin with ^/api/, so they do not match the full path.
// kubectl proxy therefore lets both through below a gateway's path. api and gateway are the results of apiPath.
func (l *Listener) rejectsBehindGateway(decoded, api string, gateway, upgrade bool) bool {
	mayLeave := upgrade && target.Resolve(decoded) != decoded // encoded dots may lead out of the API's paths
	applies := gateway || mayLeave
	if l.Filter == nil || !applies {
		return false
	}
	if api != decoded && (l.Filter.RejectsPath(api) || l.Filter.RejectsPath(target.Resolve(api))) {
		return true
	}
	// This may be the API of another cluster behind the gateway.
	_, rest, found := strings.Cut(target.Resolve(decoded), "/api/")
	return found && upgrade && l.Filter.RejectsPath("/api/"+rest)
}
