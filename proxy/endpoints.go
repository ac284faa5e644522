package proxy

import "github.com/kuberelay/kuberelay/internal/proxy/admission"

// The paths that a shared listener serves itself.
const (
	CredentialPath = admission.CredentialPath
	GrantsPath     = admission.GrantsPath
	ApprovalsPath  = admission.ApprovalsPath
)

// The request and response bodies of those paths, and the interfaces that serve them.
type (
	// MintedToken is the response of [CredentialPath].
	MintedToken = admission.MintedToken
	// GrantRequest is the body of a POST to [GrantsPath].
	GrantRequest = admission.GrantRequest
	// GrantState is the client's view of a grant that needs an access request.
	GrantState = admission.GrantState
	// GrantList is the response to a GET of [GrantsPath].
	GrantList = admission.GrantList
	// Granting handles access requests.
	Granting = admission.Granting
	// GrantError is why an access request is refused.
	GrantError = admission.GrantError
	// Approval is the body of a POST to [ApprovalsPath].
	Approval = admission.Approval
	// RequestState is the approvers' view of an access request.
	RequestState = admission.RequestState
	// RequestList is the response to a GET of [ApprovalsPath].
	RequestList = admission.RequestList
	// Approving takes approvers' decisions.
	Approving = admission.Approving
)
