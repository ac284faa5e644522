package replica

import (
	"bytes"
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

// Bounds on what a replica keeps.
const (
	MaxNodes = 256
	// MaxUpstreams is how many upstreams one node may observe. It leaves room for two more facts:
	// the node's NodeInfo and its beacon.
	MaxUpstreams = wire.MaxFacts - 2
)

// Subject is what a fact of a node is about. Upstream is the raw ID, "" for a
// fact about the node itself.
type Subject struct {
	Kind     wire.Fact_Kind
	Upstream string
}

// SubjectOf returns what f is about.
func SubjectOf(f *wire.Fact) Subject { return Subject{f.GetKind(), string(f.GetUpstream())} }

// Replica is one node's copy of the map. It is not safe for concurrent use.
type Replica struct {
	runs      map[string]*run // by the node's name
	decisions map[Target]*wire.Decision
	counter   uint64 // the highest counter of any decision seen
}

// run holds the facts that a node has published since it started.
type run struct {
	epoch uint64
	facts map[Subject]storedFact
}

// storedFact is a fact, and the time at which this version of it first arrived.
type storedFact struct {
	fact  *wire.Fact
	heard time.Time
}

// New returns an empty replica.
func New() *Replica {
	return &Replica{runs: map[string]*run{}, decisions: map[Target]*wire.Decision{}}
}

// Result is the outcome of merging a fact or a decision.
type Result int

// The results of merging.
const (
	Changed Result = iota // it is in the replica now
	Known                 // it already was
	Older                 // something newer is known
	Full                  // there is no room for it
)

// Begin starts a new run of node, without facts. A node calls it only for itself.
func (r *Replica) Begin(node string, epoch uint64) {
	r.runs[node] = &run{epoch, map[Subject]storedFact{}}
}

// Merge takes a fact that node published in the run with that epoch.
func (r *Replica) Merge(node string, epoch uint64, f *wire.Fact, now time.Time) Result {
	known := r.runs[node]
	switch {
	case known == nil && len(r.runs) >= MaxNodes:
		return Full
	case known == nil, known.epoch < epoch:
		known = &run{epoch, map[Subject]storedFact{}}
		r.runs[node] = known
	case known.epoch > epoch:
		return Older
	}
	subject := SubjectOf(f)
	before, ok := known.facts[subject]
	if !ok && len(known.facts) >= wire.MaxFacts {
		return Full
	}
	if ok {
		if order := Compare(f, before.fact); order < 0 {
			return Older
		} else if order == 0 {
			return Known
		}
	}
	known.facts[subject] = storedFact{f, now}
	return Changed
}

// Compare orders two facts about one subject. Facts that differ only in their bodies come from two
// nodes with the same name. Comparing the bodies makes all nodes choose the same fact even then.
func Compare(a, b *wire.Fact) int {
	return cmp.Or(cmp.Compare(a.GetSeq(), b.GetSeq()), bytes.Compare(a.GetBody(), b.GetBody()))
}

// Nodes returns the names of the nodes that have facts, in any order.
func (r *Replica) Nodes() iter.Seq[string] { return maps.Keys(r.runs) }

// Fact returns what node says about subject, or nil.
func (r *Replica) Fact(node string, subject Subject) *wire.Fact {
	if known := r.runs[node]; known != nil {
		return known.facts[subject].fact
	}
	return nil
}

// Facts returns all facts of node, ordered by subject.
func (r *Replica) Facts(node string) []*wire.Fact {
	known := r.runs[node]
	if known == nil {
		return nil
	}
	facts := make([]*wire.Fact, 0, len(known.facts))
	for _, h := range known.facts {
		facts = append(facts, h.fact)
	}
	slices.SortFunc(facts, func(a, b *wire.Fact) int {
		return cmp.Or(cmp.Compare(a.GetKind(), b.GetKind()), bytes.Compare(a.GetUpstream(), b.GetUpstream()))
	})
	return facts
}

// Len returns the number of facts and of decisions, withdrawn ones included.
func (r *Replica) Len() (facts, decisions int) {
	for _, known := range r.runs {
		facts += len(known.facts)
	}
	return facts, len(r.decisions)
}

// Message returns all decisions, and the facts of the nodes for which include is true. It leaves
// out what does not fit into [wire.MaxState] bytes, and complete is then false. The facts of the
// node named first are at the beginning, so they are never left out. The records of revocations
// are left out before anything else.
func (r *Replica) Message(first string, include func(node string) bool) (m *wire.Message, complete bool) {
	decisions := r.Decisions()
	m, complete = r.message(decisions, first, include)
	if !complete {
		m, _ = r.message(withoutRecords(decisions), first, include)
	}
	return m, complete
}

// withoutRecords returns copies of the decisions that lack their records. They never outrank the originals.
func withoutRecords(decisions []*wire.Decision) []*wire.Decision {
	bare := slices.Clone(decisions)
	for i, d := range decisions {
		if v, err := d.Verdict(); err == nil && len(v.GetCovers()) > 0 {
			v.Covers = nil
			bare[i] = &wire.Decision{Kind: d.GetKind(), Target: d.GetTarget(), Counter: d.GetCounter(), By: d.GetBy(), Body: wire.Body(v)}
		}
	}
	return bare
}

func (r *Replica) message(decisions []*wire.Decision, first string, include func(node string) bool) (m *wire.Message, complete bool) {
	m = &wire.Message{Decisions: decisions}
	size := wire.Size(m)
	complete = size <= wire.MaxState
	names := slices.SortedFunc(maps.Keys(r.runs), func(a, b string) int {
		if (a == first) != (b == first) {
			return map[bool]int{true: -1, false: 1}[a == first]
		}
		return cmp.Compare(a, b)
	})
	for _, name := range names {
		if !include(name) || len(r.runs[name].facts) == 0 {
			continue
		}
		record := &wire.Record{Node: name, Epoch: r.runs[name].epoch, Facts: r.Facts(name)}
		more := wire.Size(&wire.Message{Records: []*wire.Record{record}}) - 1
		if size+more > wire.MaxState {
			complete = false
			continue
		}
		size += more
		m.Records = append(m.Records, record)
	}
	return m, complete
}
