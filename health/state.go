package health

import (
	"cmp"
	"net/url"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/internal/cause"
)

// State is the health of one upstream. Lower values are healthier.
type State uint8

const (
	// Ready means that the upstream passes its probes.
	Ready State = iota
	// Suspect means that it has failed a probe or request, or has not been probed yet.
	Suspect
	// Degraded means that it responds, but is not ready or is shutting down. An upstream that times
	// out is also Degraded while no other upstream responds.
	Degraded
	// Down means that it has failed repeatedly.
	Down
	// Misconfigured needs an operator: its certificate does not verify, it
	// refuses the probe's credential, or it belongs to another cluster.
	Misconfigured
)

var stateNames = [...]string{"READY", "SUSPECT", "DEGRADED", "DOWN", "MISCONFIGURED"}

// String returns the name in capitals, as in logs, metrics and the status page.
func (s State) String() string {
	if int(s) < len(stateNames) {
		return stateNames[s]
	}
	return "STATE(" + strconv.Itoa(int(s)) + ")"
}

// usable reports whether the balancer may choose a target in this state.
func (s State) usable() bool { return s <= Degraded }

// Target is an upstream to probe.
type Target struct {
	// ID is unique in its group and stable over calls of [Group.Set].
	ID string
	// URL is the API server's base URL; a path in it is kept as a prefix.
	URL *url.URL
	// Address overrides the host:port to dial, for a host name with several addresses. It must not
	// change for a given ID.
	Address string
	// Server is set if this target is an indirect route, such as a relay. It is the ID of the target
	// that connects to the same server directly.
	Server string
	// Initial is the state before the first probe. Use Suspect to allow requests immediately, as for
	// the kubeconfig's server, and Down to require a successful probe, as for a discovered address.
	Initial State
}

func (t Target) server() string { return cmp.Or(t.Server, t.ID) }

// Transition is one change of a target's state. If only the cause of Misconfigured changes, From equals To.
type Transition struct {
	ID       string
	From, To State
	// Reason is one line for operators, without secrets.
	Reason string
	// Cause is the kind of sample that triggered the transition. It matters for Misconfigured: after
	// Certificate or WrongCluster, the target must get no requests. After Credential, it may still
	// accept the clients' own credentials.
	Cause ResultKind
	// Diagnosis is the typed form of Reason.
	Diagnosis cause.Cause
}

// Status is a snapshot of a target's health.
type Status struct {
	ID string
	// URL is the target's URL without user information and query.
	URL   string
	State State
	// Since is when the state was entered.
	Since time.Time
	// Reason explains the state in one line, based on the latest relevant sample.
	Reason string
	// Diagnosis is the typed form of Reason.
	Diagnosis cause.Cause
	// Cause is the kind of sample that explains the state. It stays WrongCluster until a probe passes, even
	// if the target goes Down.
	Cause ResultKind
	// Starting is true if the server is not ready because it is still starting. It may respond 403 to
	// every request during that time.
	Starting bool
	// LastProbe is when the latest finished probe began; zero before the first.
	LastProbe time.Time
	// LastError is the reason of the latest failed sample, kept after recovery.
	LastError string
	// LastErrorAt is the time of that sample.
	LastErrorAt time.Time
}
