package accesscontrol

import (
	"context"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// IgnoredImpersonation is the response when the cluster ignores impersonation headers. It is a 503
// because the client is not at fault, and another host may reach the cluster in another way.
var IgnoredImpersonation = localreply.Status{
	Code: http.StatusServiceUnavailable, Reason: metav1.StatusReasonServiceUnavailable, Cause: "Impersonation",
	Message: "the cluster ignores impersonation, so the request would not be made as your user; ask an administrator to run kuberelay doctor",
}

func ignoredImpersonation(cause error) *forward.Failure {
	return &forward.Failure{Answer: IgnoredImpersonation, Cause: cause}
}

// impersonationIgnored reports whether the cluster is known to ignore impersonation headers, so that a request as the
// given user would run as the user of the grant's credential. as is nil if the grant impersonates nobody.
func (g *Grant) impersonationIgnored(as *header.As) bool {
	return g.checked() != nil && g.checked().ImpersonationIgnored(as)
}

// checkImpersonation calls [CheckedCredentials.CheckImpersonation], unless the request has the client's own
// credential, which gives it nobody else's access.
func (c *Caller) checkImpersonation(ctx context.Context, on *forward.Cluster, upstream string) error {
	checked := c.Grant.checked()
	if checked == nil || c.Grant.Caller {
		return nil
	}
	return checked.CheckImpersonation(ctx, on, upstream, c.As)
}
