package balancer

import "slices"

// Class ranks a member: the lower the number, the better.
type Class uint8

// The classes. Nothing is sent to Down and Misconfigured members.
const (
	Ready Class = iota
	Suspect
	Degraded
	Down
	Misconfigured
)

// String names the class as logs and the status do.
func (c Class) String() string {
	names := [...]string{"READY", "SUSPECT", "DEGRADED", "DOWN", "MISCONFIGURED"}
	if int(c) < len(names) {
		return names[c]
	}
	return "UNKNOWN"
}

// Kind is how the balancer classifies a request.
type Kind uint8

// The kinds.
const (
	// CachedRead may be served from a server's cache, which may lag behind
	// on another server.
	CachedRead Kind = iota
	// QuorumRead is a read of the latest state.
	QuorumRead
	// Write changes something.
	Write
	// Watch is a stream of events or log lines, held for minutes.
	Watch
	// Upgrade is a tunnel: exec, attach, port-forward.
	Upgrade
)

// Stream reports whether the request is counted as a stream, apart from short
// requests.
func (k Kind) Stream() bool { return k == Watch || k == Upgrade }

// Outcome is what an attempt reports to the circuit breaker.
type Outcome uint8

// The outcomes. Neutral says nothing about the upstream.
const (
	Success Outcome = iota
	Failure
	Neutral
)

// Request is what Pick chooses for.
type Request struct {
	// Key is the identity that the sticky policy binds.
	Key  string
	Kind Kind
	// Tried are the IDs of members that this request has already been sent to;
	// empty for its first attempt. It is only read. Under the sticky policy, a client whose
	// member is among them moves to another member, unless Own is set.
	Tried []string
	// Held says that the request has waited for a member, and may try all of them again.
	// It has been counted for the budgets before.
	Held bool
	// Own says that kuberelay sends the request on its own, as it does a lookup or the
	// resumption of a stream. Such a request goes to no paused member (see [Pool.Pause]),
	// and moves no client to another member.
	Own bool
	// Claim is that of the client, or nil.
	Claim *Claim
}

func (r *Request) tried(id string) bool {
	return slices.Contains(r.Tried, id)
}
