package proxy

import "github.com/kuberelay/kuberelay/internal/proxy/admission"

// The paths that a shared listener answers itself.
const (
	CredentialPath = admission.CredentialPath
	GrantsPath     = admission.GrantsPath
	ApprovalsPath  = admission.ApprovalsPath
)

// The request and response bodies of those paths, and the interfaces that serve them.
type (
	// MintedToken is the answer of [CredentialPath].
	MintedToken = admission.MintedToken
	// GrantRequest is the body of a POST to [GrantsPath].
	GrantRequest = admission.GrantRequest
	// GrantState is a grant on request as its client sees it.
	GrantState = admission.GrantState
	// GrantList is the answer to a GET of [GrantsPath].
	GrantList = admission.GrantList
	// Granting decides about requests for grants.
	Granting = admission.Granting
	// GrantError is why a request for a grant is refused.
	GrantError = admission.GrantError
	// Approval is the body of a POST to [ApprovalsPath].
	Approval = admission.Approval
	// RequestState is a request for a grant as its approvers see it.
	RequestState = admission.RequestState
	// RequestList is the answer to a GET of [ApprovalsPath].
	RequestList = admission.RequestList
	// Approving takes approvers' decisions.
	Approving = admission.Approving
)
