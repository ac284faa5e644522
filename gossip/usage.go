package gossip

import (
	"encoding/hex"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

// Usage is how much of its limits a client uses on a node.
type Usage struct {
	// Node is the node that reports the usage. It is ignored in the argument of
	// [Mesh.ExchangeUsage].
	Node string
	// Client is the [ClientID] of a client, or of one person of a client.
	Client string
	// Requests counts the requests that were admitted since the client was last reported.
	Requests int
	// Watches and Upgrades count the streams that are open now.
	Watches, Upgrades int
}

// MaxUsages is the most usages that one call of [Mesh.ExchangeUsage] sends. They fill eight packets
// for each peer.
const MaxUsages = 8 * wire.MaxUsages

const (
	// maxReports is how many packets of one peer wait for ExchangeUsage; older ones are dropped.
	maxReports = 32
	// reportTTL is how long a packet waits for ExchangeUsage before it is dropped.
	reportTTL = 2 * time.Second
)

// ExchangeUsage sends the first [MaxUsages] of own to each live peer, and returns what peers
// have sent since the last call, each peer's oldest first. It waits for no peer, and a packet
// that is lost is not sent again. A node that is leaving sends nothing, so that its clients
// can move.
func (m *Mesh) ExchangeUsage(own []Usage) []Usage {
	m.known.mu.Lock()
	received := m.known.peerTable.usages(time.Now())
	var packets [][]byte
	if !m.known.own.leaving {
		packets = m.known.own.report(own[:min(len(own), MaxUsages)])
	}
	m.known.mu.Unlock()
	m.endpoint.sendPackets(packets)
	return received
}

// report encodes usages as packets. It leaves out a usage whose Client is not a valid ID.
func (a *publisher) report(usages []Usage) (packets [][]byte) {
	count := func(n int) uint64 { return uint64(min(max(0, n), wire.MaxCount)) }
	for part := range slices.Chunk(usages, wire.MaxUsages) {
		a.reports++
		r := &wire.Report{Node: a.node, Epoch: a.epoch, Seq: a.reports}
		for _, u := range part {
			if id, err := rawID(u.Client); err == nil {
				r.Usages = append(r.Usages, &wire.Usage{
					Client: []byte(id), Requests: count(u.Requests), Watches: count(u.Watches), Upgrades: count(u.Upgrades),
				})
			}
		}
		packets = append(packets, wire.Encode(&wire.Message{Report: r}))
	}
	return packets
}

// reports holds the usage reports that have arrived from one peer.
type reports struct {
	waiting    []arrival
	epoch, seq uint64 // of the newest report
	seen       uint64 // bit n: report seq-n has arrived
}

type arrival struct {
	report *wire.Report
	at     time.Time
}

// first reports whether a report arrives for the first time. Replayed packets must not use up a
// client's rate. Packets can arrive out of order, so first uses the anti-replay window of RFC 4303,
// section 3.4.3.
func (w *reports) first(epoch, seq uint64) bool {
	switch {
	case epoch > w.epoch:
		w.epoch = epoch
		w.seq = seq
		w.seen = 0
	case epoch < w.epoch:
		return false
	case seq > w.seq:
		w.seen <<= seq - w.seq
		w.seq = seq
	}
	bit := uint64(1) << (w.seq - seq) // 0 beyond the window
	first := bit&^w.seen != 0
	w.seen |= bit
	return first
}

// takeReport keeps the report of a live peer for [Mesh.ExchangeUsage].
func (r *peerTable) takeReport(report *wire.Report, now time.Time) {
	p := r.peers[report.GetNode()]
	if p == nil || p.state != PeerAlive || !p.reports.first(report.GetEpoch(), report.GetSeq()) {
		return
	}
	if len(p.reports.waiting) == maxReports {
		p.reports.waiting = slices.Delete(p.reports.waiting, 0, 1)
	}
	p.reports.waiting = append(p.reports.waiting, arrival{report, now})
}

// usages removes and returns the usages of all waiting reports.
func (r *peerTable) usages(now time.Time) (all []Usage) {
	count := func(n uint64) int { return int(min(n, wire.MaxCount)) }
	for _, p := range r.peers {
		for _, a := range p.reports.waiting {
			for _, u := range a.report.GetUsages() {
				if len(u.GetClient()) == wire.IDBytes && now.Sub(a.at) < reportTTL {
					all = append(all, Usage{
						Node: p.name, Client: hex.EncodeToString(u.GetClient()),
						Requests: count(u.GetRequests()), Watches: count(u.GetWatches()), Upgrades: count(u.GetUpgrades()),
					})
				}
			}
		}
		p.reports.waiting = nil
	}
	return all
}
