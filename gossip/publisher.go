package gossip

import (
	"bytes"
	"cmp"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/run/backoff"
)

// publisher publishes this node's facts, which no other node may write. meshState.mu guards it.
type publisher struct {
	node    string
	replica *replica.Replica
	outbox  *outbox
	metrics *metrics
	log     *zap.Logger

	epoch   uint64 // of this run
	seq     uint64 // the last sequence number of this run
	reports uint64 // how many usage reports this run has sent
	// awaitingEcho holds the facts that were sent, and that no peer has forwarded back to this node yet.
	awaitingEcho map[replica.Subject]published

	// What the node publishes about itself.
	nodeInfo  NodeInfo
	keyIDs    []string
	leaving   bool
	described time.Time // when that was last published

	refuted     time.Time     // when the epoch was last raised
	refuteAfter time.Duration // how long until it may be raised again
}

type published struct {
	seq uint64
	at  time.Time
}

// publish stores a fact in the replica. If send is true, it also queues the fact for the peers.
func (a *publisher) publish(s replica.Subject, body []byte, send bool) {
	a.seq++
	now := time.Now()
	f := &wire.Fact{Kind: s.Kind, Seq: a.seq, Upstream: []byte(s.Upstream), Body: body}
	a.replica.Merge(a.node, a.epoch, f, now)
	if send && a.outbox.fact(a.node, a.epoch, f) {
		a.awaitingEcho[s] = published{f.GetSeq(), now}
	}
}

func observationAbout(upstream string) replica.Subject {
	return replica.Subject{Kind: wire.Fact_OBSERVATION, Upstream: upstream}
}

// set publishes a fact if it has changed; a nil body withdraws it.
func (a *publisher) set(s replica.Subject, body []byte) {
	before := a.replica.Fact(a.node, s)
	if before != nil && bytes.Equal(before.GetBody(), body) {
		return
	}
	if before == nil && len(a.replica.Facts(a.node)) >= replica.MaxUpstreams {
		a.metrics.ignore(ignoredFull)
		return
	}
	a.publish(s, body, true)
}

// setAll publishes facts of one kind, and withdraws all others of that kind.
func (a *publisher) setAll(kind wire.Fact_Kind, bodies map[replica.Subject][]byte) {
	for _, f := range a.replica.Facts(a.node) {
		if s := replica.SubjectOf(f); s.Kind == kind && bodies[s] == nil {
			a.forget(s)
		}
	}
	for s, body := range bodies {
		a.set(s, body)
	}
}

// maxForgotten is how many withdrawn facts are kept. Beyond that, the node
// begins a new epoch without them.
const maxForgotten = 128

// forget withdraws a fact about an upstream, a listener or a cluster.
func (a *publisher) forget(s replica.Subject) {
	if len(a.replica.Fact(a.node, s).GetBody()) == 0 {
		return
	}
	a.set(s, nil)
	forgotten := 0
	for _, f := range a.replica.Facts(a.node) {
		if isWithdrawn(f) {
			forgotten++
		}
	}
	if forgotten > maxForgotten {
		a.republish(a.epoch + 1)
	}
}

func isWithdrawn(f *wire.Fact) bool {
	return len(f.GetUpstream()) > 0 && len(f.GetBody()) == 0
}

// describe publishes the node's NodeInfo.
func (a *publisher) describe(send bool) {
	a.described = time.Now()
	a.publish(replica.Subject{Kind: wire.Fact_NODE_INFO}, a.self(), send)
}

// self returns the node's [NodeInfo] as it is sent.
func (a *publisher) self() []byte {
	p := a.nodeInfo
	return wire.Body(&wire.NodeInfo{
		Version: wire.Cut(p.Version, wire.MaxVersion), ConfigHash: wire.Cut(p.ConfigHash, wire.MaxHash),
		AdminAddress: wire.Cut(p.AdminAddress, wire.MaxAddress), StartedMs: wire.Milliseconds(p.Started),
		InFlight: p.Load.InFlight, Streams: p.Load.Streams, KeyIds: a.keyIDs, Leaving: a.leaving,
		RelayAddress: validRelay(p.RelayAddress), Drained: p.Drained, StateLost: p.StateLost,
	})
}

// refresh updates this node's load in the replica, unless the load is unchanged or the replica's copy is
// younger than minAge.
func (a *publisher) refresh(minAge time.Duration) {
	if time.Since(a.described) < minAge {
		return
	}
	f := a.replica.Fact(a.node, replica.Subject{Kind: wire.Fact_NODE_INFO})
	if f == nil || !bytes.Equal(f.GetBody(), a.self()) {
		a.describe(false)
	}
}

// repeat sends the facts and decisions that the node published while it had no peers. A full state sync
// that is already under way may lack them.
func (a *publisher) repeat() {
	for _, f := range a.replica.Facts(a.node) {
		a.outbox.fact(a.node, a.epoch, f)
	}
	for _, d := range a.replica.Decisions() {
		if d.GetBy() == a.node {
			a.outbox.decision(d)
		}
	}
}

// mergeOwn handles a fact that a peer sends in this node's name. direct is false if the fact came
// with an exchange of all facts. If this node has published the fact, its return measures how fast
// facts spread. A newer fact must come from an earlier run whose clock was ahead, from another node
// with the same name, or from a forger. This node then publishes its own facts again, in a higher
// epoch.
func (a *publisher) mergeOwn(epoch uint64, f *wire.Fact, direct bool, now time.Time) {
	s := replica.SubjectOf(f)
	order := cmp.Or(cmp.Compare(epoch, a.epoch), replica.Compare(f, a.replica.Fact(a.node, s)))
	switch {
	case order < 0:
		a.metrics.countMerged(replica.Older)
	case order == 0:
		a.metrics.countMerged(replica.Known)
		if sent, ok := a.awaitingEcho[s]; ok && direct && sent.seq == f.GetSeq() {
			a.metrics.propagation.Observe(now.Sub(sent.at).Seconds())
			delete(a.awaitingEcho, s)
		}
	default:
		a.metrics.ignore(ignoredOwnName)
		a.refute(epoch, now)
	}
}

// Two nodes with the same name refute each other for as long as both are alive. Refutations use exponential
// backoff, so that they do not flood the mesh.
const (
	refutePause    = time.Second
	maxRefutePause = 5 * time.Minute
)

// refute raises this node's epoch above an epoch that peers attribute to it.
func (a *publisher) refute(epoch uint64, now time.Time) {
	tooSoon := !a.refuted.IsZero() && now.Sub(a.refuted) < a.refuteAfter
	if tooSoon || !wire.ValidSequence(epoch+1) {
		return
	}
	if now.Sub(a.refuted) > 2*maxRefutePause {
		a.refuteAfter = 0
	}
	a.refuteAfter = backoff.Next(a.refuteAfter, refutePause, maxRefutePause)
	a.refuted = now
	a.log.Warn("peers have facts in this node's name that it did not publish; publishing its own facts again",
		zap.String("node", a.node), zap.Uint64("epoch", epoch+1))
	a.republish(epoch + 1)
}

// republish publishes all facts again, in a new epoch.
func (a *publisher) republish(epoch uint64) {
	facts := a.replica.Facts(a.node)
	a.epoch = epoch
	a.replica.Begin(a.node, epoch)
	clear(a.awaitingEcho)
	for _, f := range facts {
		if !isWithdrawn(f) {
			a.publish(replica.SubjectOf(f), f.GetBody(), true)
		}
	}
}

// echoTimeout is how long a node waits to hear a peer forward its fact. After that, the fact
// counts as lost.
const echoTimeout = 10 * time.Second

// expire counts the facts that were lost.
func (a *publisher) expire(now time.Time) {
	for s, sent := range a.awaitingEcho {
		if now.Sub(sent.at) >= echoTimeout {
			delete(a.awaitingEcho, s)
			if a.outbox.nodes() > 1 {
				a.metrics.propagationLost.Inc()
			}
		}
	}
}
