package admission

import (
	"context"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
)

// ApprovalsPath is where an approver decides about the requests of others: a GET is answered
// with a [RequestList] of those that the client may decide, at any cluster, and a POST of an
// [Approval] with the [RequestState] that comes of it. It may follow /clusters/NAME.
// kuberelay requests, approve and deny use it.
const ApprovalsPath = "/kuberelay/v1/approvals"

// Approval is the body of an approver's decision.
type Approval struct {
	Request string `json:"request"`          // its ID
	Deny    bool   `json:"deny,omitempty"`   // refuses the request, or ends what was granted
	Reason  string `json:"reason,omitempty"` // of a denial, for the requester
}

// RequestState is a request for a grant as its approvers see it.
type RequestState struct {
	Request    string    `json:"request"` // its ID
	Client     string    `json:"client"`  // or CLIENT/PERSON
	Cluster    string    `json:"cluster"`
	Policy     string    `json:"policy"`
	Reason     string    `json:"reason"`
	Since      time.Time `json:"since,omitzero"`
	Until      time.Time `json:"until,omitzero"` // when it ends or, while it waits, when the request lapses
	For        string    `json:"for,omitempty"`  // for how long it is requested; absent: it is in effect
	Approvals  int       `json:"approvals"`      // how many it needs
	ApprovedBy []string  `json:"approvedBy,omitempty"`
}

// RequestList is the answer to a GET.
type RequestList struct {
	Requests []RequestState `json:"requests"`
}

// Approving takes approvers' decisions. Its errors are for the client.
type Approving interface {
	// Requests returns the requests and grants that somebody may decide about.
	Requests(by *identify.Identity) []RequestState
	// Decide records a decision. An error that is a [*GrantError] has its own code.
	Decide(ctx context.Context, by *identify.Identity, a Approval) (RequestState, error)
}

// approvals serves [ApprovalsPath].
func (in *incoming) approvals() {
	approving := in.listener.Shared.Approving
	client, ok := in.admit("use GET to list the requests that you may decide, and POST to approve or deny one")
	if !ok {
		return
	}
	defer client.Limiter.Done(limit.Short)
	if in.r.Method == http.MethodGet {
		if in.audit(answer.Status{Code: http.StatusOK}) {
			in.reply(RequestList{append([]RequestState{}, approving.Requests(in.identity)...)})
		}
		return
	}
	var asked Approval
	if refused := in.read(&asked, &asked.Request, &asked.Reason); refused != nil {
		in.deny(admin.DeniedBadPath, *refused)
		return
	}
	asked.Request = secret.ScrubTyped(asked.Request, asked.Request) // no ID is that long
	operation := "approve"
	if asked.Deny {
		operation = "deny"
	}
	in.about = []audit.Annotation{
		{Key: annotationOperation, Value: operation}, {Key: annotationGrantRequest, Value: asked.Request}, {Key: annotationOperation + "-reason", Value: asked.Reason},
	}
	if !asked.Deny && !in.recorded() {
		answer.Audit().Write(in.w, in.auditID)
		return
	}
	state, err := approving.Decide(in.r.Context(), in.identity, asked)
	if err != nil {
		in.deny(admin.DeniedForbidden, grantAnswer(err))
		return
	}
	in.cluster = state.Cluster
	in.decided(state, audit.Annotation{Key: annotationGrant, Value: state.Policy}, audit.Annotation{Key: annotationOperation + "-client", Value: state.Client})
}
