package admission

import (
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/proxy/answer"
)

// IgnoredImpersonation is the response when the cluster ignores impersonation headers. It is a 503
// because the client is not at fault, and another host may reach the cluster in another way.
var IgnoredImpersonation = answer.Status{
	Code: http.StatusServiceUnavailable, Reason: metav1.StatusReasonServiceUnavailable, Cause: "Impersonation",
	Message: "the cluster ignores impersonation, so the request would not be made as your user; ask an administrator to run kuberelay doctor",
}

// impersonationIgnored reports whether the cluster is known to ignore impersonation headers, and to run
// such requests as the user of the grant's credential.
func (g *Grant) impersonationIgnored() bool {
	return g.checked() != nil && g.checked().ImpersonationIgnored()
}
