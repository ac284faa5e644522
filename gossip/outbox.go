package gossip

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

const (
	// Each node sends a message retransmitMult × ceil(log10(nodes+1)) times. When twenty nodes start with
	// memberlist's default of 4, about one start in fifty leaves a node without some fact for ten seconds
	// or more. With 7, that happens once in thousands of starts.
	retransmitMult = 7
	// maxQueued bounds the messages that wait; there is one for each subject.
	maxQueued = 2048
)

// outbox holds the messages that wait to be sent to all peers. A message stays until it has been
// sent often enough, or until a newer one about the same subject replaces it. memberlist's
// TransmitLimitedQueue (v0.7.0) is not used because it loses messages: it restarts its IDs at 1
// whenever it is empty, and keeps only one of two messages that have the same length, ID and number
// of transmissions.
type outbox struct {
	nodes   func() int // returns the number of nodes in the mesh, including this one
	metrics *metrics

	mu      sync.Mutex
	waiting map[string]*queued // guarded by mu; by subject
	last    uint64             // guarded by mu; the order of the latest message
}

// queued is a message in the outbox.
type queued struct {
	subject string
	raw     []byte
	sent    int // number of transmissions so far
	order   uint64
}

func newOutbox(nodes func() int, m *metrics) *outbox {
	return &outbox{nodes: nodes, metrics: m, waiting: map[string]*queued{}}
}

// fact queues a node's fact, and reports whether it was queued.
func (o *outbox) fact(node string, epoch uint64, f *wire.Fact) bool {
	return o.message(fmt.Sprintf("%s/%d/%s", node, f.GetKind(), f.GetUpstream()),
		&wire.Message{Records: []*wire.Record{{Node: node, Epoch: epoch, Facts: []*wire.Fact{f}}}})
}

// decision queues an operator's decision.
func (o *outbox) decision(d *wire.Decision) {
	o.message(fmt.Sprintf("/%d/%s", d.GetKind(), d.GetTarget()), &wire.Message{Decisions: []*wire.Decision{d}})
}

// message queues m unless there are no peers, or it is too long to ever be sent.
func (o *outbox) message(subject string, m *wire.Message) bool {
	if o.nodes() < 2 {
		return false
	}
	raw := wire.Encode(m)
	if len(raw) > wire.MaxMessage {
		o.metrics.dropped.Inc()
		return false
	}
	o.metrics.pruned.Add(float64(o.add(subject, raw)))
	return true
}

// add queues raw in place of an older message about the same subject, and returns
// how many others were dropped to make room.
func (o *outbox) add(subject string, raw []byte) (pruned int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.last++
	o.waiting[subject] = &queued{subject: subject, raw: raw, order: o.last}
	if len(o.waiting) > maxQueued {
		all := o.sorted()
		for _, q := range all[maxQueued*3/4:] {
			delete(o.waiting, q.subject)
			pruned++
		}
	}
	return pruned
}

// take returns messages that fit into limit bytes, counting overhead bytes for each. It prefers the
// messages that were sent least often, and among those the newest.
func (o *outbox) take(overhead, limit int) [][]byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.waiting) == 0 {
		return nil
	}
	enough := retransmitMult * int(math.Ceil(math.Log10(float64(o.nodes()+1))))
	var taken [][]byte
	for _, q := range o.sorted() {
		if size := overhead + len(q.raw); size <= limit {
			limit -= size
			taken = append(taken, q.raw)
			q.sent++
			if q.sent >= enough {
				delete(o.waiting, q.subject)
			}
		}
	}
	return taken
}

// sorted returns the messages in the order in which take prefers them. The caller holds mu.
func (o *outbox) sorted() []*queued {
	all := make([]*queued, 0, len(o.waiting))
	for _, q := range o.waiting {
		all = append(all, q)
	}
	slices.SortFunc(all, func(a, b *queued) int { return cmp.Or(cmp.Compare(a.sent, b.sent), cmp.Compare(b.order, a.order)) })
	return all
}

func (o *outbox) len() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.waiting)
}

func (o *outbox) clear() {
	o.mu.Lock()
	defer o.mu.Unlock()
	clear(o.waiting)
}
