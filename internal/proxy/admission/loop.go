package admission

import (
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
)

// loopDetected answers a request or a probe that this kuberelay has already sent to the same
// cluster. Forwarding it again would never end.
var loopDetected = answer.Status{
	Code: http.StatusLoopDetected, Reason: metav1.StatusReasonInternalError, Cause: "Loop", Message: hosts.LoopMessage,
}

// cameBack reports whether this kuberelay has already sent the request to the given cluster, which
// may be nil.
func cameBack(r *http.Request, on *forward.Cluster) bool { return on != nil && on.Mark.In(r.Header) }

// denyLoop refuses a request that has come back to a shared listener.
func (in *incoming) denyLoop(on *forward.Cluster) bool {
	if !cameBack(in.r, on) {
		return false
	}
	in.deny(admin.DeniedLoop, loopDetected)
	return true
}
