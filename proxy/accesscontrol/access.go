package accesscontrol

import (
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// Access says who may call shared listeners, and what they may do. An Access is one immutable
// generation of these rules. A reload or a revocation creates a new generation, against which all
// requests in flight are checked.
type Access struct {
	// Directory authenticates clients.
	Directory *identify.Directory
	// CheckUser returns an error if a person may not get a user name from {person} in a cluster. It may be nil.
	CheckUser func(who *identify.Identity, cluster, user string) error
	// Clients has the clients that the directory knows, by name.
	Clients map[string]*Client
	// Revoked has the revocations. It must be made anew whenever Directory changes.
	Revoked Revocations
	// Replaced has the names of the certificates that are refused because a later one was issued, and this host has
	// lost its revocations. It is usually empty.
	Replaced map[string]bool
	// Granted has the approved access requests that are in effect.
	Granted map[GrantName]Granted
	// Listeners has the authentication methods that each shared listener accepts, by the listener's name.
	Listeners map[string]identify.Accepted
	// Audit gets an event for each request. If Audit is nil, no events are written.
	Audit *audit.Log
	// Shells is notified of each exec and attach. It is required if any grant records exec sessions.
	Shells *recording.Recorder

	refusals *refusalCounts // see [Access.CountRefusals]; if nil, each refusal has its own event
}

// Client holds the grants and limits of a client. If a client represents many people, each person also has
// a separate Client.
type Client struct {
	// Name has the form of [identify.Identity.Name].
	Name string
	// Grants has the client's permanent grants, by the cluster's name.
	Grants map[string]*Grant
	// OnRequest has the grants that require an access request, by the cluster's name. Such a grant is in
	// effect only while [Access.Granted] lists it.
	OnRequest map[string][]*Grant
	// Limiter, Seen and Surplus are kept from one generation to the next.
	Limiter *limit.Limiter
	Seen    *Seen
	Surplus *Surplus
	// Allowed says whom the client may impersonate with --as.
	Allowed auth.AllowedImpersonation
	// People has a Client for each person, if this client represents many people. It is nil for a client that
	// is one person or program.
	People *People
}

// Seen counts a client's requests and records the time of the last one. The zero value is ready to
// use.
type Seen struct {
	requests atomic.Uint64
	last     atomic.Int64 // Unix nanoseconds

	presented atomic.Pointer[[]string]        // see [Access.Presented]
	used      atomic.Pointer[usedCredentials] // nil until it is needed
}

func (s *Seen) note(at time.Time) {
	s.requests.Add(1)
	s.last.Store(at.UnixNano())
}

// Requests returns how many requests the client has made.
func (s *Seen) Requests() uint64 { return s.requests.Load() }

// Last returns the time of the client's last request, or the zero time if there was none.
func (s *Seen) Last() time.Time {
	if last := s.last.Load(); last != 0 {
		return time.Unix(0, last)
	}
	return time.Time{}
}

// Grant says how a client may use a cluster. Each person of a client has a separate Grant.
type Grant struct {
	Terms
	Retries balancer.Claim // the client's share of the cluster's retry budget

	latencies forward.Latencies
}

// Terms are what a grant allows, and with which credential.
type Terms struct {
	// RecordNotice is shown when a recorded exec session with a terminal begins. Empty means no notice.
	RecordNotice string

	Cluster    *forward.Cluster
	Credential string // the credential's name
	// Credentials supplies the current value of the named credential, and requests are sent with no other
	// credential. Credentials is never nil. It is compared with ==, and a reload that replaces it ends the
	// requests in flight.
	Credentials forward.Credentials
	Caller      bool       // the client's own token is sent to the cluster, instead of Credentials
	As          *header.As // the user to impersonate; nil for the credential's own user
	People      *PersonAs  // replaces As if each person is impersonated as a different user
	Policy      *policy.Policy
	PolicyName  string
	Record      bool // exec sessions are recorded
	// KubeconfigUser is true if Credentials come from the cluster's kubeconfig, as under kuberelay run.
	// The credentials then belong to the client, so the client sees credential errors as it would on a
	// single listener.
	KubeconfigUser bool
	// Unshared is true if only one person or program depends on the credential.
	Unshared bool
	// Refused is true if no request may use the grant, because the configuration does not say who the client is.
	Refused bool
}

// Caller holds the authenticated client of a request and the result of its authorization.
type Caller struct {
	Access   *Access // the generation that made the decision
	Listener string
	Identity identify.Identity
	Client   *Client
	Grant    *Grant
	Granted  Granted // set if the grant comes from an access request
	Cluster  string
	Prefix   string // the path's prefix, which the cluster does not see; empty at the root
	Request  policy.Request
	Rule     int          // the index of the policy's rule that allowed the request
	As       *header.As   // the impersonated user, who may differ from the grant's
	AskedAs  bool         // the client chose As itself, with --as
	Stream   hosts.Stream // zero unless the client is a proxy that may open the stream again
	token    clientToken  // set if the grant passes the client's own token on

	namespaces   string // the names and patterns of [Access.chooseForNamespaces], if Rule is [policy.OwnNamespaces]
	asCredential bool   // the grant's impersonation does not apply: see [Caller.callAsCredential]
}

// client returns the client or person that an identity stands for, or nil if the configuration does
// not have that client.
func (a *Access) client(i *identify.Identity) *Client {
	client := a.Clients[i.Client]
	if client == nil || client.People == nil {
		return client
	}
	return client.People.Of(i.Person)
}
