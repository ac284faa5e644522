package admission

import (
	"net/http"
	"strings"

	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// A gateway such as Rancher serves a cluster's API below a path. Without
// --append-server-path, the clients of a single listener put that path into their requests.

// apiPath returns what a path asks of the cluster's API: the path without that of the
// server's URL. gateway reports that the path may be one of a gateway's, which kuberelay
// cannot know all of.
func (l *Listener) apiPath(decoded string) (path string, gateway bool) {
	if l.AppendServerPath || strings.HasPrefix(decoded, "/api/v1/") || strings.HasPrefix(decoded, "/apis/") {
		return decoded, false
	}
	base := ""
	if f := l.Cluster.ServerPath; f != nil {
		base = strings.TrimRight(f(), "/")
	}
	if rest, ok := strings.CutPrefix(decoded, base); ok && base != "" && strings.HasPrefix(rest, "/") {
		return rest, true
	}
	return decoded, !strings.HasPrefix(decoded, "/api/") && (base != "" || forward.NestsAPI(decoded))
}

// rejectsBehindGateway asks the filter about the API's part of a gateway's path. The
// patterns that keep exec and attach shut begin with ^/api/, and kubectl proxy lets both
// through below a gateway's path.
func (l *Listener) rejectsBehindGateway(r *http.Request, decoded, api string) bool {
	if l.Filter == nil {
		return false
	}
	if api != decoded && (l.Filter.RejectsPath(api) || l.Filter.RejectsPath(target.Resolve(api))) {
		return true
	}
	_, rest, found := strings.Cut(target.Resolve(decoded), "/api/") // perhaps of another cluster
	return found && forward.UpgradeProtocol(r) != "" && l.Filter.RejectsPath("/api/"+rest)
}
