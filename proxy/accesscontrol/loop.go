package accesscontrol

import (
	"net/http"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// isLoop reports whether this kuberelay has already sent the request to the given cluster, which
// may be nil.
func isLoop(r *http.Request, on *forward.Cluster) bool { return on != nil && on.Mark.In(r.Header) }

// denyLoop refuses a request that has looped back to a shared listener.
func (in *incoming) denyLoop(on *forward.Cluster) bool {
	if !isLoop(in.r, on) {
		return false
	}
	in.deny(admin.DeniedLoop, localreply.Loop())
	return true
}
