package gossip

import (
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// State is the state in which a node sees an upstream: one of the constants or,
// from a newer peer, a word that this version does not know.
type State string

// The states of an upstream, in the words of package health.
const (
	StateReady         State = "READY"
	StateSuspect       State = "SUSPECT"
	StateDegraded      State = "DEGRADED"
	StateDown          State = "DOWN"
	StateMisconfigured State = "MISCONFIGURED"
)

// Up reports whether the upstream responds to the node that observes it.
func (s State) Up() bool { return s == StateReady || s == StateDegraded }

// Decided reports whether the state is conclusive. SUSPECT is not, because it rests on at most one
// sample. An unknown state is not conclusive either.
func (s State) Decided() bool {
	return s == StateReady || s == StateDegraded || s == StateDown || s == StateMisconfigured
}

// Observation is what one node itself knows about one upstream.
type Observation struct {
	// Node is the observer.
	Node string
	// Upstream is an [UpstreamID].
	Upstream string
	// State is the upstream's state.
	State State
	// Reason explains the state. At most 256 bytes; the rest is cut off.
	Reason string
	// Breaker is closed, half-open or open.
	Breaker string
	// Since is when the state was entered, by the observer's clock. It is for display.
	Since time.Time
	// Via is the peer through which the observer reaches the upstream, or "" if the observer
	// reaches it directly. State describes the route that is in use.
	Via string
}

// Direct returns the state of the observer's direct route to the upstream. Only that state is
// useful advice for other nodes, and it tells whether the observer can relay.
func (o Observation) Direct() State {
	if o.Via != "" {
		return StateDown
	}
	return o.State
}

// Load is how much work a node has.
type Load struct {
	InFlight uint64 // short requests in flight
	Streams  uint64 // watches, log follows, upgrades
}

// NodeInfo is the metadata that a node publishes about itself.
type NodeInfo struct {
	// Version is the program's version, at most 64 bytes.
	Version string
	// ConfigHash identifies the configuration, at most 64 bytes. Nodes whose
	// hashes differ have drifted apart.
	ConfigHash string
	// AdminAddress is where the node serves its status, at most 256 bytes.
	AdminAddress string
	// RelayAddress is the host and port of the node's relay, at most 128 bytes, or "" if it has
	// none. An address of any other form is neither sent nor accepted.
	RelayAddress string
	// Started is when the process started, by its own clock. It is for display.
	Started time.Time
	// Drained is true while an operator has taken the node out of use.
	Drained bool
	// StateLost is true while the node may lack revocations, because it has lost its state file.
	StateLost bool
	// Load is the node's load at the last exchange of all facts.
	Load Load
}

// DecisionKind is the kind of an operator's decision.
type DecisionKind string

// The kinds of decision.
const (
	// Drain stops new requests to an upstream.
	Drain DecisionKind = "drain"
	// Revoke withdraws a client's permissions.
	Revoke DecisionKind = "revoke"
	// Grant gives a client the permissions that it has asked for in an access request.
	Grant DecisionKind = "grant"
	// Remove takes a node out of the installation: see [Removal].
	Remove DecisionKind = "remove"
)

// Decision is a decision that an operator made on one of the nodes.
type Decision struct {
	Kind DecisionKind `json:"kind"`
	// Target is the [UpstreamID], the [ClientID], the [GrantID] or the [HostID] that it is about.
	Target string `json:"target"`
	// Name is the target's name, at most 320 bytes. A node whose configuration lacks the target
	// could not tell it from its ID. Drains have none, and a client's stored revocation may lack it.
	Name string `json:"name,omitempty"`
	// On is false if the decision was withdrawn (undrain, revoke --lift).
	On bool `json:"on"`
	// Until is when the decision ends by itself, by each node's own clock. If it is zero, the
	// decision lasts until it is withdrawn.
	Until time.Time `json:"until,omitzero"`
	// Reason is for display. At most 256 bytes; the rest is cut off.
	Reason string `json:"reason,omitempty"`
	// By is the node on which it was decided.
	By string `json:"by,omitempty"`
	// At is when it was decided, by the clock of that node.
	At time.Time `json:"at,omitzero"`
	// Request identifies the request for a [Grant], in at most 16 bytes. Like Wanted and
	// ApprovedBy, it is used only for grants.
	Request string `json:"request,omitempty"`
	// Wanted is the requested duration while the grant waits for approvals. It is zero once the
	// grant is in effect.
	Wanted time.Duration `json:"wanted,omitempty"`
	// ApprovedBy are the names of the operators who approved it, separated by commas.
	// At most 160 bytes.
	ApprovedBy string `json:"approvedBy,omitempty"`
	// Addresses are the gossip address and the URLs of a node that is removed, separated by
	// spaces. At most 480 bytes.
	Addresses string `json:"addresses,omitempty"`
	// Covers lists the credentials that a revocation covers, as words without secrets. Words that do not
	// fit into a message are left out, beginning with the last. A stored revocation may have none.
	Covers revocable.Record `json:"covers,omitempty"`
	// Counter orders the decisions about a target. The highest counter wins, and among equal
	// counters the greatest name in By. [Mesh.Decide] sets it. All steps of one request for a
	// [Grant] have the same counter. Among those, an ended grant beats a granted one, which beats a
	// pending one.
	Counter uint64 `json:"counter"`
}

// Expired reports whether the decision has ended by itself.
func (i Decision) Expired(now time.Time) bool { return !i.Until.IsZero() && !now.Before(i.Until) }
