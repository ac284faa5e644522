package accesscontrol

import (
	"context"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// ApprovalsPath is the endpoint at which an approver decides on other clients' access requests. A GET
// returns a [RequestList] of the requests that the client may decide, for all clusters. A POST of an
// [Approval] returns the resulting [RequestState]. The path may follow /clusters/NAME. The commands
// "requests", "approve" and "deny" use this endpoint.
const ApprovalsPath = "/kuberelay/v1/approvals"

// Approval is the body of an approver's decision.
type Approval struct {
	Request string `json:"request"`          // the request's ID
	Deny    bool   `json:"deny,omitempty"`   // refuses the request, or ends what was granted
	Reason  string `json:"reason,omitempty"` // the reason for a denial, which the requester sees
}

// RequestState is an access request as its approvers see it.
type RequestState struct {
	Request    string    `json:"request"` // the request's ID
	Client     string    `json:"client"`  // CLIENT or CLIENT/PERSON
	Cluster    string    `json:"cluster"`
	Policy     string    `json:"policy"`
	Reason     string    `json:"reason"`
	Since      time.Time `json:"since,omitzero"`
	Until      time.Time `json:"until,omitzero"` // when the grant ends, or when a pending request lapses
	For        string    `json:"for,omitempty"`  // the requested duration; absent once the grant is in effect
	Approvals  int       `json:"approvals"`      // how many approvals the request needs
	ApprovedBy []string  `json:"approvedBy,omitempty"`
	Suspended  bool      `json:"suspended,omitempty"` // it is approved, but this host's configuration does not permit it

	// Hosts is the decision's result on each host. It is set only in the response to a POST, and only if
	// gossip is enabled.
	Hosts *admin.Hosts `json:"hosts,omitempty"`
}

// RequestList is the response to a GET of [ApprovalsPath].
type RequestList struct {
	Requests []RequestState `json:"requests"` // pending and active
	// Suspended are approved, but the configuration does not allow them now.
	Suspended []RequestState `json:"suspended,omitempty"`
}

func requestListOf(all []RequestState) RequestList {
	list := RequestList{Requests: []RequestState{}}
	for _, r := range all {
		if r.Suspended {
			list.Suspended = append(list.Suspended, r)
		} else {
			list.Requests = append(list.Requests, r)
		}
	}
	return list
}

// Approving applies approvers' decisions. Its errors are shown to the client.
type Approving interface {
	// Requests returns the requests and grants that an approver may decide about, including suspended ones.
	Requests(by *identify.Identity) []RequestState
	// Decide records a decision. An error that is a [*GrantError] has its own code.
	Decide(ctx context.Context, by *identify.Identity, a Approval) (RequestState, error)
}

// approvals serves [ApprovalsPath].
func (in *incoming) approvals() {
	approving := in.listener.Shared.Approving
	in.purpose = identify.Approving
	client, ok := in.admit("use GET to list the requests that you may decide, and POST to approve or deny one")
	if !ok {
		return
	}
	defer client.Limiter.Done(limit.Short)
	if in.r.Method == http.MethodGet {
		if in.audit(localreply.Status{Code: http.StatusOK}) {
			in.reply(requestListOf(approving.Requests(in.identity)))
		}
		return
	}
	var asked Approval
	if refused := in.decodeBody(&asked, &asked.Request, &asked.Reason); refused != nil {
		in.deny(admin.DeniedBadPath, *refused)
		return
	}
	// An ID is short, so text that looks like a secret is not an ID.
	asked.Request = secret.ScrubTyped(asked.Request, asked.Request)
	operation := "approve"
	if asked.Deny {
		operation = "deny"
	}
	in.annotations = []audit.Annotation{
		{Key: annotationOperation, Value: operation},
		{Key: annotationGrantRequest, Value: asked.Request},
		{Key: annotationOperation + "-reason", Value: asked.Reason},
	}
	if !asked.Deny && !in.auditBeforeEffect() {
		localreply.Audit().Write(in.w, in.auditID)
		return
	}
	state, err := approving.Decide(in.r.Context(), in.identity, asked)
	if err != nil {
		in.deny(admin.DeniedForbidden, grantErrorStatus(err))
		return
	}
	in.cluster = state.Cluster
	in.auditAndReply(state,
		audit.Annotation{Key: annotationGrant, Value: state.Policy},
		audit.Annotation{Key: annotationOperation + "-client", Value: state.Client})
}
