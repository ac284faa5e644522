package proxy

import (
	"net/http"
	"strings"

	"github.com/kuberelay/kuberelay/proxy/target"
)

// A gateway such as Rancher serves a cluster's API below a path. Without
// --append-server-path, the clients of a single listener put that path into their requests.

// apiPath returns what a path asks of the cluster's API: the path without that of the
// server's URL. gateway reports that the path may be one of a gateway's, which kuberelay
// cannot know all of.
func (h *Handler) apiPath(decoded string) (path string, gateway bool) {
	if h.o.AppendServerPath || strings.HasPrefix(decoded, "/api/v1/") || strings.HasPrefix(decoded, "/apis/") {
		return decoded, false
	}
	base := ""
	if f := h.o.Cluster.ServerPath; f != nil {
		base = strings.TrimRight(f(), "/")
	}
	if rest, ok := strings.CutPrefix(decoded, base); ok && base != "" && strings.HasPrefix(rest, "/") {
		return rest, true
	}
	return decoded, !strings.HasPrefix(decoded, "/api/") && (base != "" || nestsAPI(decoded))
}

// nestsAPI reports whether a path may be that of an API below a gateway's path.
func nestsAPI(decoded string) bool {
	rest := strings.TrimPrefix(decoded, "/")
	return strings.Contains(rest, "/api/") || strings.Contains(rest, "/apis/")
}

// rejectsBehindGateway asks the filter about the API's part of a gateway's path. The
// patterns that keep exec and attach shut begin with ^/api/, and kubectl proxy lets both
// through below a gateway's path.
func (h *Handler) rejectsBehindGateway(r *http.Request, decoded, api string) bool {
	if h.o.Filter == nil {
		return false
	}
	if api != decoded && (h.o.Filter.RejectsPath(api) || h.o.Filter.RejectsPath(target.Resolve(api))) {
		return true
	}
	_, rest, found := strings.Cut(target.Resolve(decoded), "/api/") // perhaps of another cluster
	return found && upgradeProtocol(r) != "" && h.o.Filter.RejectsPath("/api/"+rest)
}
