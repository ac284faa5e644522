package admission

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/internal/recording"
)

// Access says who may call shared listeners, and what they may do. An Access is one immutable
// generation of these rules. A reload or a revocation creates a new generation, against which all
// requests in flight are checked.
type Access struct {
	// Directory identifies clients by the evidence that they present.
	Directory *identify.Directory
	// Clients has the clients that the directory knows, by name.
	Clients map[string]*Client
	// Revoked says, by name, until when a client is refused. The zero time means until an operator
	// lifts the revocation.
	Revoked map[string]time.Time
	// RevokedPeople finds the names in Revoked that a person had earlier. It may be nil.
	RevokedPeople *identify.RevokedPeople
	// Granted are the grants on request that are in effect.
	Granted map[GrantName]Granted
	// Listeners has the kinds of evidence that each shared listener accepts, by the listener's
	// name.
	Listeners map[string]identify.Accepted
	// Audit gets an event for each request. If Audit is nil, no events are written.
	Audit *audit.Log
	// Shells is told about each exec and attach. It is required if any grant records shells.
	Shells *recording.Recorder
}

// Client is one client's grants and limits, or those of one person of a client.
type Client struct {
	// Name has the form of [identify.Identity.Name].
	Name string
	// Grants has the client's permanent grants, by the cluster's name.
	Grants map[string]*Grant
	// OnRequest has the client's grants on request, by the cluster's name. Such a grant is in
	// effect only while [Access.Granted] lists it.
	OnRequest map[string][]*Grant
	// Limiter, Seen and Surplus are kept from one generation to the next.
	Limiter *limit.Limiter
	Seen    *Seen
	Surplus *Surplus
	// Allowed says whom the client may impersonate with --as.
	Allowed header.Allowed
	// People has the persons of a client that stands for many people. It is nil for a client that
	// is one person or program.
	People *People
}

// Seen counts a client's requests and records the time of the last one. The zero value is ready to
// use.
type Seen struct {
	requests atomic.Uint64
	last     atomic.Int64 // Unix nanoseconds

	presented atomic.Pointer[[]string] // see [Access.Presented]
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
	// RecordNotice is shown when a recorded shell with a terminal begins. Empty means no notice.
	RecordNotice string

	Cluster    *forward.Cluster
	Credential string // the credential's name
	// Credentials provide the leases of the named credential, and requests are sent with no other
	// credential. Credentials is never nil. It is compared with ==, and a reload that replaces it
	// ends the requests in flight.
	Credentials forward.Credentials
	Caller      bool       // the client's own token is sent to the cluster, instead of Credentials
	As          *header.As // the user to impersonate; nil for the credential's own user
	People      *PersonAs  // replaces As if each person is impersonated as a different user
	Policy      *policy.Policy
	PolicyName  string
	Record      bool // shells are recorded
	// KubeconfigUser is true if Credentials are the cluster's own, as under kuberelay run. The client
	// is then their owner, and is treated as on a single listener when they fail.
	KubeconfigUser bool
}

// Caller is who makes a request, and what was decided about it.
type Caller struct {
	Access   *Access // the generation that made the decision
	Listener string
	Identity identify.Identity
	Client   *Client
	Grant    *Grant
	Granted  Granted // set if the grant is a grant on request
	Cluster  string
	Prefix   string // the path's prefix, which the cluster does not see; empty at the root
	Request  policy.Request
	Rule     int          // the index of the policy's rule that allowed the request
	As       *header.As   // the impersonated user, who may differ from the grant's
	AskedAs  bool         // the client asked for that user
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

// revoked reports whether the identity's client, person or evidence is currently revoked. A person
// who was revoked as one of any client is refused as one of every client.
func (a *Access) revoked(i *identify.Identity, now time.Time) bool {
	if len(a.Revoked) == 0 {
		return false
	}
	names := slices.Concat(i.Names(a.Directory), []string{i.Client}, i.Evidence(), a.RevokedPeople.Of(i))
	return slices.ContainsFunc(names, func(name string) bool { return a.revokedName(name, now) })
}

// RevocationOf returns the name whose revocation refuses a client or CLIENT/PERSON: its own, the
// client's, or that of the same person in another client. It returns "" if there is none.
func (a *Access) RevocationOf(name string, now time.Time) string {
	client, _, _ := strings.Cut(name, "/")
	for _, revoked := range append([]string{name, client}, a.RevokedPeople.OfName(name)...) {
		if a.revokedName(revoked, now) {
			return revoked
		}
	}
	return ""
}

func (a *Access) revokedName(name string, now time.Time) bool {
	until, found := a.Revoked[name]
	return found && (until.IsZero() || now.Before(until))
}
