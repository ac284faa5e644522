package accesscontrol

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// ForbiddenImpersonation is the response when the cluster does not let the grant's credential
// impersonate the client's user. It keeps the cluster's 403, because neither a retry nor another host
// helps.
var ForbiddenImpersonation = localreply.Status{
	Code: http.StatusForbidden, Reason: metav1.StatusReasonForbidden, Cause: localreply.CauseCredential,
	Message: "the cluster does not let kuberelay impersonate you, which is not your fault: ask kuberelay's operator to apply its roles",
}

var errForbiddenImpersonation = errors.New("the cluster does not let the credential impersonate a client's user")

var _ forward.Impersonator = shared{}

// Impersonates implements [forward.Impersonator]. A filtered list of namespaces handles a 403 itself.
func (s shared) Impersonates() bool {
	c := s.Caller
	byGrant := c.As != nil && !c.AskedAs
	clientsOwnCredential := c.Grant.Caller || c.Grant.KubeconfigUser
	return byGrant && !clientsOwnCredential && s.namespaces == nil
}

// ForbiddenImpersonation implements [forward.Impersonator].
func (s shared) ForbiddenImpersonation(body []byte) *forward.Failure {
	grant := s.Caller.Grant
	if grant.checked() != nil {
		grant.checked().MarkSuspect()
	}
	if _, due := s.listener.refusals.Due(grant.Credential, time.Now()); due {
		s.listener.Log.Warn(errForbiddenImpersonation.Error()+": apply the roles that kuberelay rbac prints",
			zap.String("cluster", s.Cluster.Name), zap.String("credential", grant.Credential),
			zap.String("client", s.Caller.Client.Name))
	}
	a := ForbiddenImpersonation
	if namespace := s.Target.Namespace; namespace != "" {
		a.Message += fmt.Sprintf("; its Role in the namespace %q may be missing", namespace)
	}
	var original metav1.Status
	if json.Unmarshal(body, &original) == nil {
		a.Message += " (" + original.Message + ")"
	}
	return &forward.Failure{Answer: a, Cause: errForbiddenImpersonation, Refused: forward.RefusedCredential}
}
