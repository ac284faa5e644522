package gossip

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// The names of the wire enums, indexed by their numbers.
var (
	states = []State{
		wire.Observation_READY: StateReady, wire.Observation_SUSPECT: StateSuspect, wire.Observation_DEGRADED: StateDegraded,
		wire.Observation_DOWN: StateDown, wire.Observation_MISCONFIGURED: StateMisconfigured,
	}
	breakers = []string{
		wire.Observation_CLOSED: "closed", wire.Observation_HALF_OPEN: "half-open", wire.Observation_OPEN: "open",
	}
	kinds = []DecisionKind{
		wire.Decision_DRAIN: Drain, wire.Decision_REVOKE: Revoke,
		wire.Decision_GRANT: Grant, wire.Decision_REMOVE: Remove,
	}
)

// enumName returns the name of a wire enum's number. A number that only newer nodes
// know is shown as UNKNOWN-N.
func enumName[T ~string, N ~int32](names []T, number N) T {
	if number >= 0 && int(number) < len(names) {
		return names[number]
	}
	return T("UNKNOWN-" + strconv.Itoa(int(number)))
}

// enumNumber returns the wire enum's number for word, or 0.
func enumNumber[T ~string, N ~int32](names []T, word T) N {
	for i, w := range names {
		if w == word {
			return N(i)
		}
	}
	return 0
}

func encodeObservation(o Observation) []byte {
	sent := &wire.Observation{
		State:   enumNumber[State, wire.Observation_State](states, o.Direct()),
		Breaker: enumNumber[string, wire.Observation_Breaker](breakers, o.Breaker),
		SinceMs: wire.Milliseconds(o.Since), Reason: wire.Cut(o.Reason, wire.MaxReason),
	}
	if o.Via != "" {
		sent.Via = o.Via
		sent.ViaState = enumNumber[State, wire.Observation_State](states, o.State)
	}
	return wire.Body(sent)
}

// observationOf decodes a node's fact as an observation. ok is false if the fact is of another
// kind, or was withdrawn.
func observationOf(node string, f *wire.Fact) (_ Observation, ok bool) {
	if f.GetKind() != wire.Fact_OBSERVATION {
		return Observation{}, false
	}
	o, err := f.Observation()
	if err != nil || o.GetState() == 0 {
		return Observation{}, false
	}
	seen := Observation{
		Node: node, Upstream: hex.EncodeToString(f.GetUpstream()),
		State: enumName(states, o.GetState()), Breaker: enumName(breakers, o.GetBreaker()),
		Since: wire.Time(o.GetSinceMs()), Reason: o.GetReason(),
	}
	if o.GetViaState() != 0 && wire.CheckName(o.GetVia()) == nil {
		seen.Via = o.GetVia()
		seen.State = enumName(states, o.GetViaState())
	}
	return seen, true
}

// validRelay returns address if it is valid for a relay, and "" otherwise.
func validRelay(address string) string {
	if !wire.ValidRelayAddress(address) {
		return ""
	}
	return address
}

func nodeInfoOf(p *wire.NodeInfo) NodeInfo {
	return NodeInfo{
		Version: p.GetVersion(), ConfigHash: p.GetConfigHash(),
		AdminAddress: p.GetAdminAddress(), RelayAddress: validRelay(p.GetRelayAddress()),
		Started: wire.Time(p.GetStartedMs()),
		Load:    Load{InFlight: p.GetInFlight(), Streams: p.GetStreams()}, Drained: p.GetDrained(), StateLost: p.GetStateLost(),
	}
}

// encodeDecision returns i as it is sent. Its target must be valid.
func encodeDecision(i Decision) *wire.Decision {
	target, _ := hex.DecodeString(i.Target)
	return &wire.Decision{
		Kind: enumNumber[DecisionKind, wire.Decision_Kind](kinds, i.Kind), Target: target, Counter: i.Counter, By: i.By,
		Body: wire.Body((&wire.Verdict{
			On: i.On, UntilMs: wire.Milliseconds(i.Until),
			Reason: wire.Cut(i.Reason, wire.MaxReason), AtMs: wire.Milliseconds(i.At), Name: i.Name,
			Request: wire.Cut(i.Request, wire.MaxRequest), WantedMs: uint64(max(0, i.Wanted.Milliseconds())),
			ApprovedBy: wire.Cut(i.ApprovedBy, wire.MaxApprovedBy),
			Addresses:  wire.Cut(i.Addresses, wire.MaxAddresses), Covers: encodeRecord(i.Covers),
		}).Fit()),
	}
}

func decisionOf(d *wire.Decision) (Decision, error) {
	v, err := d.Verdict()
	return Decision{
		Kind: enumName(kinds, d.GetKind()), Target: hex.EncodeToString(d.GetTarget()), Counter: d.GetCounter(), By: d.GetBy(),
		On: v.GetOn(), Until: wire.Time(v.GetUntilMs()), Reason: v.GetReason(), At: wire.Time(v.GetAtMs()), Name: v.GetName(),
		Request: v.GetRequest(), Wanted: time.Duration(v.GetWantedMs()) * time.Millisecond,
		ApprovedBy: v.GetApprovedBy(), Addresses: v.GetAddresses(), Covers: recordOf(v.GetCovers()),
	}, err
}

func encodeRecord(r revocable.Record) (words [][]byte) {
	for _, word := range r.Words() {
		words = append(words, []byte(word))
	}
	return words
}

func recordOf(words [][]byte) revocable.Record {
	return revocable.Record(bytes.ToValidUTF8(bytes.Join(words, []byte(" ")), []byte("?")))
}

// rawID returns the bytes of an [UpstreamID], a [ClientID] or a [GrantID].
func rawID(id string) (string, error) {
	raw, err := hex.DecodeString(id)
	if err != nil || len(raw) != wire.IDBytes || hex.EncodeToString(raw) != id {
		return "", fmt.Errorf("gossip: %q is not the ID of an upstream, a client or a grant: want 16 lower-case hexadecimal digits", id)
	}
	return string(raw), nil
}
