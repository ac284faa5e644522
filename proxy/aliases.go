package proxy

// This file has the released names for what is declared elsewhere. Only other programs use them.

import (
	"net/url"

	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/target"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// The clusters to which requests go.
type (
	// Cluster is what the data path needs to know about one cluster.
	Cluster = forward.Cluster
	// Credentials provide the current value of one credential.
	Credentials = forward.Credentials
	// Groups know which API groups a cluster serves.
	Groups = forward.Groups
	// Hooks report what the data path learns about a cluster.
	Hooks = forward.Hooks
	// Observation is what an attempt shows about its upstream's health.
	Observation = forward.Observation
	// ReadyServer is an API server that is READY.
	ReadyServer = forward.ReadyServer
	// Refused is why an admitted request was not sent.
	Refused = forward.Refused
)

// The values of [Observation].
const (
	ObserveNothing      = forward.ObserveNothing
	ObserveAlive        = forward.ObserveAlive
	ObservePass         = forward.ObservePass
	ObserveRefused      = forward.ObserveRefused
	ObserveReset        = forward.ObserveReset
	ObserveTimeout      = forward.ObserveTimeout
	ObserveShuttingDown = forward.ObserveShuttingDown
	ObserveCertificate  = forward.ObserveCertificate
	ObserveSuspect      = forward.ObserveSuspect
)

// The values of [Refused].
const (
	RefusedNot        = forward.RefusedNot
	RefusedCredential = forward.RefusedCredential
	RefusedAudit      = forward.RefusedAudit
	RefusedPolicy     = forward.RefusedPolicy
	RefusedRecording  = forward.RefusedRecording
)

// The types that say who may call a shared listener.
type (
	// SharedOptions are a shared listener's options in addition to [Options].
	SharedOptions = accesscontrol.SharedOptions
	// Access says who may call shared listeners, and what they may do.
	Access = accesscontrol.Access
	// Client holds the grants and limits of a client, or of one person if the client stands for many.
	Client = accesscontrol.Client
	// People tracks the individual users of a client that stands for many people.
	People = accesscontrol.People
	// PersonAs says which user each person is impersonated as.
	PersonAs = accesscontrol.PersonAs
	// Grant says how a client may use a cluster.
	Grant = accesscontrol.Grant
	// Terms are what a grant allows, and with which credential.
	Terms = accesscontrol.Terms
	// GrantName is the name of a grant that needs an access request, for one client or person.
	GrantName = accesscontrol.GrantName
	// Granted is a grant that an access request has put into effect.
	Granted = accesscontrol.Granted
	// Caller holds a request's authenticated client and the authorization decision.
	Caller = accesscontrol.Caller
	// Denial describes a request that admission refused. Such a request has no [Record].
	Denial = accesscontrol.Denial
	// Count has the counters of one client or person. It survives reloads.
	Count = accesscontrol.Count
	// Counts has the counters of all clients, by name.
	Counts = accesscontrol.Counts
	// Seen counts a client's requests and has the time of the last one.
	Seen = accesscontrol.Seen
	// Surplus counts the requests that exceed a client's limits.
	Surplus = accesscontrol.Surplus
)

// Registry knows the requests in flight, and who makes them.
type Registry = accesscontrol.Registry

// StatusClientClosed stands for "the client left before the response" in metrics, logs and audit
// events.
const StatusClientClosed = accesscontrol.StatusClientClosed

// NewPeople returns the People of a client. The limits apply to each person separately.
func NewPeople(of *Client, counts *Counts, limits limit.Config) *People {
	return accesscontrol.NewPeople(of, counts, limits)
}

// DefaultHosts returns the host names of a shared listener that has none configured.
func DefaultHosts(address string) []string { return accesscontrol.DefaultHosts(address) }

// CleanHosts returns configured host names in the form of [SharedOptions].
func CleanHosts(names []string) []string { return accesscontrol.CleanHosts(names) }

// The paths that a shared listener serves itself.
const (
	CredentialPath = accesscontrol.CredentialPath
	GrantsPath     = accesscontrol.GrantsPath
	ApprovalsPath  = accesscontrol.ApprovalsPath
)

// The request and response bodies of those paths, and the interfaces that serve them.
type (
	// MintedToken is the response of [CredentialPath].
	MintedToken = accesscontrol.MintedToken
	// GrantRequest is the body of a POST to [GrantsPath].
	GrantRequest = accesscontrol.GrantRequest
	// GrantState is the client's view of a grant that needs an access request.
	GrantState = accesscontrol.GrantState
	// GrantList is the response to a GET of [GrantsPath].
	GrantList = accesscontrol.GrantList
	// Granting handles access requests.
	Granting = accesscontrol.Granting
	// GrantError is why an access request is refused.
	GrantError = accesscontrol.GrantError
	// Approval is the body of a POST to [ApprovalsPath].
	Approval = accesscontrol.Approval
	// RequestState is the approvers' view of an access request.
	RequestState = accesscontrol.RequestState
	// RequestList is the response to a GET of [ApprovalsPath].
	RequestList = accesscontrol.RequestList
	// Approving takes approvers' decisions.
	Approving = accesscontrol.Approving
)

// CloseReason says who ended a request.
//
// Deprecated: Use [flight.CloseReason].
type CloseReason = flight.CloseReason

// The close reasons.
//
// Deprecated: Use the constants of package [flight].
const (
	CloseClient     = flight.CloseClient
	CloseUpstream   = flight.CloseUpstream
	CloseDown       = flight.CloseDown
	CloseShutdown   = flight.CloseShutdown
	CloseDrain      = flight.CloseDrain
	CloseRevoked    = flight.CloseRevoked
	CloseExpired    = flight.CloseExpired
	CloseRemoved    = flight.CloseRemoved
	CloseReload     = flight.CloseReload
	ClosePolicy     = flight.ClosePolicy
	CloseCredential = flight.CloseCredential
)

// EndedError is why kuberelay ended a request.
//
// Deprecated: Use [flight.EndedError].
type EndedError = flight.EndedError

// NewEndedError returns an error that ends requests. The text why is shown to clients.
//
// Deprecated: Use a [flight.EndedError] literal.
func NewEndedError(reason CloseReason, why string) *EndedError {
	return &EndedError{Reason: reason, Message: why}
}

// Target is what a request asks of the Kubernetes API.
//
// Deprecated: Use [target.Target].
type Target = target.Target

// ParseTarget returns the target of a method, a decoded path and a raw query.
//
// Deprecated: Use [target.Parse].
func ParseTarget(method, path, rawQuery string) Target { return target.Parse(method, path, rawQuery) }

// Upstream is one API server and the connections to it.
//
// Deprecated: Use [upstream.Upstream].
type Upstream = upstream.Upstream

// UpstreamOptions are the options of [NewUpstream].
//
// Deprecated: Use [upstream.Options].
type UpstreamOptions = upstream.Options

// NewUpstream returns an upstream without connections.
//
// Deprecated: Use [upstream.New].
func NewUpstream(o UpstreamOptions) *Upstream { return upstream.New(o) }

// HostPort returns the URL's host with its port, or with the scheme's default port.
//
// Deprecated: Use [upstream.HostPort].
func HostPort(u *url.URL) string { return upstream.HostPort(u) }
