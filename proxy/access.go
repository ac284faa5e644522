package proxy

import (
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/proxy/admission"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// The types that say who may call a shared listener.
type (
	// SharedOptions are a shared listener's options in addition to [Options].
	SharedOptions = admission.SharedOptions
	// Access says who may call shared listeners, and what they may do.
	Access = admission.Access
	// Client holds the grants and limits of a client, or of one person if the client stands for many.
	Client = admission.Client
	// People tracks the individual users of a client that stands for many people.
	People = admission.People
	// PersonAs says which user each person is impersonated as.
	PersonAs = admission.PersonAs
	// Grant says how a client may use a cluster.
	Grant = admission.Grant
	// Terms are what a grant allows, and with which credential.
	Terms = admission.Terms
	// GrantName is the name of a grant that needs an access request, for one client or person.
	GrantName = admission.GrantName
	// Granted is a grant that an access request has put into effect.
	Granted = admission.Granted
	// Caller holds a request's authenticated client and the authorization decision.
	Caller = admission.Caller
	// Denial describes a request that admission refused. Such a request has no [Record].
	Denial = admission.Denial
	// Count has the counters of one client or person. It survives reloads.
	Count = admission.Count
	// Counts has the counters of all clients, by name.
	Counts = admission.Counts
	// Seen counts a client's requests and has the time of the last one.
	Seen = admission.Seen
	// Surplus counts the requests that exceed a client's limits.
	Surplus = admission.Surplus
)

// Registry knows the requests in flight, and who makes them.
type Registry = flight.Registry[*Caller]

// StatusClientClosed stands for "the client left before the response" in metrics, logs and audit
// events.
const StatusClientClosed = admission.StatusClientClosed

// NewPeople returns the People of a client. The limits apply to each person separately.
func NewPeople(of *Client, counts *Counts, limits limit.Config) *People {
	return admission.NewPeople(of, counts, limits)
}

// DefaultHosts returns the host names of a shared listener that has none configured.
func DefaultHosts(address string) []string { return admission.DefaultHosts(address) }

// CleanHosts returns configured host names in the form of [SharedOptions].
func CleanHosts(names []string) []string { return admission.CleanHosts(names) }
