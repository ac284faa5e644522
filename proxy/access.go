package proxy

import (
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/proxy/admission"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Who may call a shared listener.
type (
	// SharedOptions are what a shared listener has besides [Options].
	SharedOptions = admission.SharedOptions
	// Access says who may call shared listeners, and what they may do.
	Access = admission.Access
	// Client is one client's grants and limits, or those of one person of a client.
	Client = admission.Client
	// People are the persons of a client that is many people.
	People = admission.People
	// PersonAs makes the user as whom each person calls.
	PersonAs = admission.PersonAs
	// Grant is how a client uses a cluster.
	Grant = admission.Grant
	// Terms are what a grant allows, and with which credential.
	Terms = admission.Terms
	// GrantName is the name of a grant on request, for one client or person.
	GrantName = admission.GrantName
	// Granted is a grant on request that is in effect.
	Granted = admission.Granted
	// Caller is who makes a request, and what was decided about it.
	Caller = admission.Caller
	// Denial is a request that was refused at the gates. It has no [Record].
	Denial = admission.Denial
	// Count is what is counted of one client or person, whatever is reloaded.
	Count = admission.Count
	// Counts are those of all clients by name.
	Counts = admission.Counts
	// Seen counts a client's requests and has the time of the last one.
	Seen = admission.Seen
	// Surplus counts the requests that exceed a client's limits.
	Surplus = admission.Surplus
)

// Registry knows the requests in flight, and who makes them.
type Registry = flight.Registry[*Caller]

// StatusClientClosed stands for "the client left before the answer" in metrics, logs and
// audit events.
const StatusClientClosed = admission.StatusClientClosed

// NewPeople returns the people of a client, each with the limits.
func NewPeople(of *Client, counts *Counts, limits limit.Config) *People {
	return admission.NewPeople(of, counts, limits)
}

// DefaultHosts returns the host names of a shared listener that has none configured.
func DefaultHosts(address string) []string { return admission.DefaultHosts(address) }

// CleanHosts returns configured host names in the form of [SharedOptions].
func CleanHosts(names []string) []string { return admission.CleanHosts(names) }
