package accesscontrol

import (
	"context"
	"errors"
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// GrantsPath is the endpoint at which a client requests grants. A GET lists the grants that the
// client can request for the cluster. A POST of a [GrantRequest] returns the resulting
// [GrantState]. The path may follow /clusters/NAME. The command kuberelay request uses this
// endpoint.
const GrantsPath = "/kuberelay/v1/grants"

// GrantRequest is the body of an access request.
type GrantRequest struct {
	Policy string `json:"policy,omitempty"` // the grant's policy; may be empty if the cluster has only one such grant
	For    string `json:"for,omitempty"`    // a duration, such as 1h; the default is an hour, or the maximum if that is less
	Reason string `json:"reason,omitempty"` // required, unless End is set
	End    bool   `json:"end,omitempty"`    // ends the grant, or withdraws the request
}

// GrantState is an on-request grant as its client sees it.
type GrantState struct {
	Cluster    string    `json:"cluster"`
	Policy     string    `json:"policy"`
	MaxFor     string    `json:"maxFor"`
	Approvals  int       `json:"approvals"`            // how many approvals a request needs
	Request    string    `json:"request,omitempty"`    // the ID of the current request, if there is one
	ApprovedBy []string  `json:"approvedBy,omitempty"` // the approvers so far
	For        string    `json:"for,omitempty"`        // the requested duration, while the request waits for approvals
	Until      time.Time `json:"until,omitzero"`       // the end of the grant, once it is in effect

	// Denied is the ID of the last request, if an operator has denied that request on this host and
	// there is no current one. DeniedReason is the operator's reason, and may be empty.
	Denied       string `json:"denied,omitempty"`
	DeniedReason string `json:"deniedReason,omitempty"`
}

// GrantList is the response to a GET of [GrantsPath].
type GrantList struct {
	Grants []GrantState `json:"grants"`
}

// Granting decides on access requests. Its errors are shown to the client.
type Granting interface {
	// Grants returns the grants that a client can request at a cluster.
	Grants(client, cluster string) []GrantState
	// RequestGrant records a request. An error that is a [*GrantError] has its own code.
	RequestGrant(ctx context.Context, client, cluster string, r GrantRequest) (GrantState, error)
}

// GrantError says why an access request is refused.
type GrantError struct {
	Code    int // HTTP status: 400, 403, 409, 429 or 503
	Reason  metav1.StatusReason
	Message string
}

func (e *GrantError) Error() string { return e.Message }

// grants serves [GrantsPath]. escaped is the request's path, which may name a cluster.
func (in *incoming) grants(escaped string) {
	granting := in.listener.Shared.Granting
	client, ok := in.admit("use GET to list the grants that can be requested, and POST to request one")
	if !ok {
		return
	}
	defer client.Limiter.Done(limit.Short)
	in.cluster, _ = clusterOf(in.listener.Shared.Cluster, escaped)
	if in.denyUnnamedCluster() {
		return
	}
	if in.r.Method == http.MethodGet {
		if in.audit(localreply.Status{Code: http.StatusOK}) {
			in.reply(GrantList{append([]GrantState{}, granting.Grants(client.Name, in.cluster)...)})
		}
		return
	}
	var asked GrantRequest
	if refused := in.decodeBody(&asked, &asked.Policy, &asked.For, &asked.Reason); refused != nil {
		in.deny(admin.DeniedBadPath, *refused)
		return
	}
	in.annotations = []audit.Annotation{
		{Key: annotationGrant, Value: asked.Policy},
		{Key: annotationGrantFor, Value: asked.For},
		{Key: annotationGrantReason, Value: asked.Reason},
	}
	if !asked.End && !in.auditBeforeEffect() { // giving up permissions does not depend on the audit log
		localreply.Audit().Write(in.w, in.auditID)
		return
	}
	state, err := granting.RequestGrant(in.r.Context(), client.Name, in.cluster, asked)
	if err != nil {
		in.deny(admin.DeniedForbidden, grantErrorStatus(err))
		return
	}
	in.auditAndReply(state, audit.Annotation{Key: annotationGrantRequest, Value: state.Request})
}

func grantErrorStatus(err error) localreply.Status {
	a := localreply.Status{
		Code: http.StatusServiceUnavailable, Reason: metav1.StatusReasonServiceUnavailable, Cause: "Grant", Message: err.Error(),
	}
	if refused, ok := errors.AsType[*GrantError](err); ok {
		a.Code = refused.Code
		a.Reason = refused.Reason
	}
	return a
}
