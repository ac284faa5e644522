package balancer

// Class ranks a member. Lower classes are better.
type Class uint8

// The classes. Down and Misconfigured members are never chosen; see [Pool.Force].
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

// Stream reports whether requests of this kind are counted as streams, separately from short
// requests.
func (k Kind) Stream() bool { return k == Watch || k == Upgrade }

// Outcome is what an attempt reports to the circuit breaker.
type Outcome uint8

// The outcomes. The breaker ignores Neutral.
const (
	Success Outcome = iota
	Failure
	Neutral
)

// Request describes the request for which [Pool.Pick] chooses an upstream.
type Request struct {
	// Key is the identity that the sticky policy binds.
	Key  string
	Kind Kind
	// Tried has the IDs of the members that this request has already been sent to, and is empty for
	// the first attempt. The pool does not modify it. Under the sticky policy, a client whose
	// member is in Tried moves to another member, unless Own is set.
	Tried []string
	// Held is true if the request starts over after waiting for a member. It is not counted towards
	// the retry budget a second time.
	Held bool
	// Own is true if the request originates in kuberelay, as for discovery or to resume a stream. Such
	// a request avoids paused members (see [Pool.Pause]), and never changes a sticky binding that
	// exists.
	Own bool
	// Auxiliary is true if kuberelay needs the response itself, as for a token or an access review. Unlike
	// with Own, a client may be waiting for it. Such a request neither counts as a client, nor moves one
	// to even out the load.
	Auxiliary bool
	// Passthrough is true for a client's whole TCP connection, which may stay at its member for months.
	// Such connections are spread over the members even if each pool has only one of them: a new one
	// goes to a random member, with less chance during slow start.
	Passthrough bool
	// AnyVersion lets [Pool.Alternatives] and [Pool.PickMember] choose among the Ready members of all versions.
	AnyVersion bool
	// Claim is the client's share of the retry budget, or nil. It also identifies the client to
	// [Pool.PauseFor].
	Claim *Claim
}

// fromClient reports whether the request makes its key count as a client of its member.
func (r *Request) fromClient() bool { return !r.Own && !r.Auxiliary && !r.Passthrough }

func (r *Request) writes() bool { return r.Kind == Write || r.Kind == Upgrade }

// mayRebalance reports whether the request is the first attempt of a client's read or watch.
func (r *Request) mayRebalance() bool {
	return r.fromClient() && !r.writes() && len(r.Tried) == 0 && !r.Held
}
