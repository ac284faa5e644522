package admission

import (
	"context"
	"errors"
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
)

// GrantsPath is where a client requests grants: a GET is answered with what it can request
// at the cluster, and a POST of a [GrantRequest] with the [GrantState] that comes of it. It
// may follow /clusters/NAME. kuberelay request uses it.
const GrantsPath = "/kuberelay/v1/grants"

// GrantRequest is the body of a request for a grant.
type GrantRequest struct {
	Policy string `json:"policy,omitempty"` // of the grant; may be empty if there is only one at the cluster
	For    string `json:"for,omitempty"`    // a duration, such as 1h; empty: an hour, or the most that is possible
	Reason string `json:"reason,omitempty"` // required, but to end
	End    bool   `json:"end,omitempty"`    // gives back what was granted, or withdraws the request
}

// GrantState is a grant on request as its client sees it.
type GrantState struct {
	Cluster    string    `json:"cluster"`
	Policy     string    `json:"policy"`
	MaxFor     string    `json:"maxFor"`
	Approvals  int       `json:"approvals"`            // how many it needs
	Request    string    `json:"request,omitempty"`    // the ID of the present request; absent: there is none
	ApprovedBy []string  `json:"approvedBy,omitempty"` // operators
	For        string    `json:"for,omitempty"`        // while it waits for approvals
	Until      time.Time `json:"until,omitzero"`       // once it is in effect: its end

	// Denied is the ID of the last request if there is no present one, and an operator has
	// denied it on this host; DeniedReason is why, and may be empty.
	Denied       string `json:"denied,omitempty"`
	DeniedReason string `json:"deniedReason,omitempty"`
}

// GrantList is the answer to a GET.
type GrantList struct {
	Grants []GrantState `json:"grants"`
}

// Granting decides about requests for grants. Its errors are for the client.
type Granting interface {
	// Grants returns the grants that a client can request at a cluster.
	Grants(client, cluster string) []GrantState
	// RequestGrant records a request. An error that is a [*GrantError] has its own code.
	RequestGrant(ctx context.Context, client, cluster string, r GrantRequest) (GrantState, error)
}

// GrantError is why a request for a grant is refused.
type GrantError struct {
	Code    int // HTTP status: 400, 403, 409, 429 or 503
	Reason  metav1.StatusReason
	Message string
}

func (e *GrantError) Error() string { return e.Message }

// grants serves [GrantsPath], to which an escaped path leads.
func (in *incoming) grants(escaped string) {
	granting := in.listener.Shared.Granting
	client, ok := in.admit("use GET to list the grants that can be requested, and POST to request one")
	if !ok {
		return
	}
	defer client.Limiter.Done(limit.Short)
	in.cluster, _ = clusterOf(in.listener.Shared.Cluster, escaped)
	if in.r.Method == http.MethodGet {
		if in.audit(answer.Status{Code: http.StatusOK}) {
			in.reply(GrantList{append([]GrantState{}, granting.Grants(client.Name, in.cluster)...)})
		}
		return
	}
	var asked GrantRequest
	if refused := in.read(&asked, &asked.Policy, &asked.For, &asked.Reason); refused != nil {
		in.deny(admin.DeniedBadPath, *refused)
		return
	}
	in.about = []audit.Annotation{
		{Key: annotationGrant, Value: asked.Policy}, {Key: annotationGrantFor, Value: asked.For}, {Key: annotationGrantReason, Value: asked.Reason},
	}
	if !asked.End && !in.recorded() { // giving rights back waits for no event
		answer.Audit().Write(in.w, in.auditID)
		return
	}
	state, err := granting.RequestGrant(in.r.Context(), client.Name, in.cluster, asked)
	if err != nil {
		in.deny(admin.DeniedForbidden, grantAnswer(err))
		return
	}
	in.decided(state, audit.Annotation{Key: annotationGrantRequest, Value: state.Request})
}

func grantAnswer(err error) answer.Status {
	a := answer.Status{Code: http.StatusServiceUnavailable, Reason: metav1.StatusReasonServiceUnavailable, Cause: "Grant", Message: err.Error()}
	if refused, ok := errors.AsType[*GrantError](err); ok {
		a.Code, a.Reason = refused.Code, refused.Reason
	}
	return a
}
