package admission

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/internal/recording"
)

// Access says who may call shared listeners, and what they may do. It is one
// generation and never changes: a reload or a revocation makes another, and
// everything in flight is checked against that.
type Access struct {
	// Directory identifies clients by the evidence that they present.
	Directory *identify.Directory
	// Clients are those that the directory knows, by name.
	Clients map[string]*Client
	// Revoked says until when a client is refused, by name; the zero time: until an
	// operator lifts the revocation.
	Revoked map[string]time.Time
	// Granted are the grants on request that are in effect.
	Granted map[GrantName]Granted
	// Listeners are the kinds of evidence that each shared listener accepts, by
	// the listener's name.
	Listeners map[string]identify.Accepted
	// Audit gets an event for each request; nil: none is written.
	Audit *audit.Log
	// Shells learns of each exec and attach. It is required for grants that record.
	Shells *recording.Recorder
}

// Client is one client's grants and limits, or those of one person of a client.
type Client struct {
	// Name is as [identify.Identity.Name] has it.
	Name string
	// Grants are those of the client, by the cluster's name.
	Grants map[string]*Grant
	// OnRequest are those that it has only while [Access.Granted] says so.
	OnRequest map[string][]*Grant
	// Limiter, Seen and Surplus are kept from one generation to the next.
	Limiter *limit.Limiter
	Seen    *Seen
	Surplus *Surplus
	// Allowed is what the client may ask for with --as.
	Allowed header.Allowed
	// People are the persons of a client that is many people; nil: it is one.
	People *People
}

// Seen counts a client's requests and has the time of the last one. The zero value
// is ready.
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

// Last returns when the last of them came; the zero time: none has.
func (s *Seen) Last() time.Time {
	if last := s.last.Load(); last != 0 {
		return time.Unix(0, last)
	}
	return time.Time{}
}

// Grant is how a client uses a cluster. Each person of a client has their own.
type Grant struct {
	Terms
	Retries balancer.Claim // the client's share of the cluster's retry budget
}

// Terms are what a grant allows, and with which credential.
type Terms struct {
	Cluster    *forward.Cluster
	Credential string // the credential's name
	// Credentials hand out the credential's leases, and no other's: requests
	// are sent with nothing else. Never nil. It is compared with ==: requests
	// in flight are ended by a reload that puts another in its place.
	Credentials forward.Credentials
	Caller      bool       // instead of these, the client's own token goes to the cluster
	As          *header.As // nil: as the credential's own user
	People      *PersonAs  // instead of As, if each person calls as another user
	Policy      *policy.Policy
	PolicyName  string
	Record      bool // shells are recorded
}

// Caller is who makes a request, and what was decided about it.
type Caller struct {
	Access   *Access // the generation that decided
	Listener string
	Identity identify.Identity
	Client   *Client
	Grant    *Grant
	Granted  Granted // if the grant is one on request
	Cluster  string
	Prefix   string // of the path, which the cluster does not see; "" at the root
	Request  policy.Request
	Rule     int         // index of the policy's rule that allowed it
	As       *header.As  // impersonated user; may differ from the grant's
	AskedAs  bool        // the client asked for that user
	token    clientToken // if the grant is for the client's own token
}

// client returns the client, or the person of a client, that was identified; nil: the
// configuration does not have it.
func (a *Access) client(i *identify.Identity) *Client {
	client := a.Clients[i.Client]
	if client == nil || client.People == nil {
		return client
	}
	return client.People.Of(i.Person)
}

// revoked reports whether a client, a person or the evidence for them is refused now. A
// person who matches several clients is refused if they were revoked as one of any of them.
func (a *Access) revoked(i *identify.Identity, now time.Time) bool {
	if len(a.Revoked) == 0 {
		return false
	}
	names := append(i.Names(a.Directory), i.Client)
	return slices.ContainsFunc(append(names, i.Evidence()...), func(name string) bool { return a.revokedName(name, now) })
}

func (a *Access) revokedName(name string, now time.Time) bool {
	until, found := a.Revoked[name]
	return found && (until.IsZero() || now.Before(until))
}
