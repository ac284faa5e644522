package gossip

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// Why something from the network is ignored: the values of the label reason of
// kuberelay_gossip_ignored_total.
const (
	ignoredKey       = "key"              // none of this node's keys decrypts it
	ignoredPlain     = "plaintext"        // it is not encrypted
	ignoredLabel     = "label"            // it belongs to another mesh
	ignoredCIDR      = "cidr"             // it is from, or about a node in, a network that is not allowed
	ignoredOversize  = "oversize"         // it is longer than anything a peer sends
	ignoredMalformed = "malformed"        // it cannot be read
	ignoredVersion   = "version"          // its version is unknown
	ignoredStreams   = "streams"          // too many connections are open
	ignoredFull      = "full"             // there is no room for it
	ignoredExpired   = "expired"          // a decision that has long ended
	ignoredUpstream  = "unknown_upstream" // an observation of an upstream that is not configured here
	ignoredKind      = "unknown_kind"     // a fact or a decision that only newer nodes know
	ignoredOwnName   = "own_name"         // a fact in this node's name that this node did not publish
)

var ignoredReasons = []string{
	ignoredKey, ignoredPlain, ignoredLabel, ignoredCIDR, ignoredOversize, ignoredMalformed, ignoredVersion,
	ignoredStreams, ignoredFull, ignoredExpired, ignoredUpstream, ignoredKind, ignoredOwnName,
}

// Values of the other labels.
const (
	sentUpdate    = "update"     // one fact or decision, over UDP
	sentFullState = "full_state" // all facts and decisions
	sentDecision  = "intent"     // one decision or receipt, over TCP
	sentUsage     = "usage"      // clients' usage of their limits, over UDP

	receivedNew   = "new"
	receivedKnown = "known" // received again, for example a replayed packet
	receivedOlder = "older"

	eventJoined = "joined"
	eventFailed = "failed"
	eventLeft   = "left"
)

// metrics holds a mesh's Prometheus metrics. All series exist from the start.
type metrics struct {
	sent, sentBytes, received, receivedBytes *prometheus.CounterVec // by type
	entries                                  *prometheus.CounterVec // by result
	ignored                                  *prometheus.CounterVec // by reason
	peerEvents                               *prometheus.CounterVec // by event
	network                                  *prometheus.CounterVec // by direction and protocol
	joins                                    *prometheus.CounterVec // by result
	seedErrors, pruned, dropped, conflicts   prometheus.Counter
	propagation                              prometheus.Histogram
	propagationLost                          prometheus.Counter
	gauges                                   *gauges
}

func newMetrics() *metrics {
	m := &metrics{
		sent:            counters("messages_sent_total", "Messages sent, by type; each transmission of a message is counted.", "type"),
		sentBytes:       counters("messages_sent_bytes_total", "Bytes of gossip messages sent, by type.", "type"),
		received:        counters("messages_received_total", "Messages received, by type. An operator's decision received over TCP counts as an update.", "type"),
		receivedBytes:   counters("messages_received_bytes_total", "Bytes of gossip messages received, by type.", "type"),
		entries:         counters("entries_received_total", "State entries and operators' decisions received, by whether they were new.", "result"),
		ignored:         counters("ignored_total", "Packets, connections, state entries and operators' decisions that were ignored, by reason.", "reason"),
		peerEvents:      counters("peer_events_total", "Peers that joined, failed or left.", "event"),
		network:         counters("network_bytes_total", "Gossip traffic in bytes, excluding IP overhead, by direction and protocol.", "direction", "protocol"),
		joins:           counters("joins_total", "Attempts to join a missing peer.", "result"),
		seedErrors:      count("seed_errors_total", "Configured peers that could not be looked up."),
		pruned:          count("messages_pruned_total", "Messages dropped because too many were queued. The next full state sync delivers their content."),
		dropped:         count("oversize_dropped_total", "Messages not sent because they are too long."),
		conflicts:       count("name_conflicts_total", "Conflicts between two nodes with the same name."),
		propagationLost: count("propagation_lost_total", "State entries that no peer was seen to forward within ten seconds."),
		propagation: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "kuberelay", Subsystem: "gossip", Name: "propagation_seconds",
			Help:    "Time from publishing a state entry until it is received back from a peer.",
			Buckets: []float64{.01, .025, .05, .1, .2, .3, .4, .6, .8, 1, 1.5, 2.5, 5, 10},
		}),
	}
	for _, kind := range []string{sentUpdate, sentFullState, sentDecision, sentUsage} {
		m.sent.WithLabelValues(kind)
		m.sentBytes.WithLabelValues(kind)
	}
	for _, kind := range []string{sentUpdate, sentFullState} {
		m.received.WithLabelValues(kind)
		m.receivedBytes.WithLabelValues(kind)
	}
	for vec, values := range map[*prometheus.CounterVec][]string{
		m.entries:    {receivedNew, receivedKnown, receivedOlder},
		m.ignored:    ignoredReasons,
		m.peerEvents: {eventJoined, eventFailed, eventLeft},
		m.joins:      {"ok", "error"},
	} {
		for _, value := range values {
			vec.WithLabelValues(value)
		}
	}
	for _, protocol := range []string{transport.UDP, transport.TCP} {
		m.network.WithLabelValues("sent", protocol)
		m.network.WithLabelValues("received", protocol)
	}
	return m
}

// watch adds the gauges, which are computed when metrics are read.
func (m *metrics) watch(read func() totals, pulse stall.Subject) {
	m.gauges = &gauges{
		seen: stall.Query[totals]{Read: read, Beat: pulse.Beat("metrics")},
		all: []gauge{
			newGauge("peers", "Live peers, without this node.", func(t totals) int { return t.alive }),
			newGauge("failed_peers", "Peers that failed.", func(t totals) int { return t.failed }),
			newGauge("udp_blocked_peers", "Peers that are reached by TCP and not by UDP.", func(t totals) int { return t.blocked }),
			newGauge("facts", "State entries held for all hosts.", func(t totals) int { return t.facts }),
			newGauge("intents", "Operators' decisions, such as drains and revocations, including withdrawn ones.", func(t totals) int { return t.decisions }),
			newGauge("messages_queued", "Messages waiting to be sent.", func(t totals) int { return t.queued }),
			newGauge("drifted_peers", "Live peers whose configuration differs from this host's.", func(t totals) int { return t.drifted }),
			newGauge("clock_skewed_peers", "Live peers whose clocks differ from this node's by more than five seconds.", func(t totals) int { return t.skewed }),
			newGauge("isolated_upstreams", "Upstreams that this node sees DOWN and most nodes see up.", func(t totals) int { return t.isolated }),
			newGauge("running", "1 when this node takes part in gossip, 0 while it cannot listen.", func(t totals) int { return t.running }),
			newGauge("health_score", "memberlist's health score for this host: 0 is healthy, 2 the worst.", func(t totals) int { return t.health }),
		},
	}
}

// gauges are read together. If the mesh's lock is never released, they keep their last
// values instead of blocking.
type gauges struct {
	seen stall.Query[totals]
	all  []gauge
}

type gauge struct {
	desc  *prometheus.Desc
	value func(totals) int
}

func newGauge(name, help string, value func(totals) int) gauge {
	return gauge{prometheus.NewDesc(prometheus.BuildFQName("kuberelay", "gossip", name), help, nil, nil), value}
}

// Describe implements [prometheus.Collector].
func (g *gauges) Describe(descs chan<- *prometheus.Desc) {
	for _, one := range g.all {
		descs <- one.desc
	}
}

var metricsGuard = guard.At("gossip metrics")

// Collect implements [prometheus.Collector].
func (g *gauges) Collect(metrics chan<- prometheus.Metric) {
	metricsGuard.Do(func() { // client_golang runs each collector on its own goroutine
		t, _ := g.seen.Get()
		for _, one := range g.all {
			metrics <- prometheus.MustNewConstMetric(one.desc, prometheus.GaugeValue, float64(one.value(t)))
		}
	})
}

func (m *metrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{
		m.sent, m.sentBytes, m.received, m.receivedBytes, m.entries, m.ignored, m.peerEvents, m.network,
		m.joins, m.seedErrors, m.pruned, m.dropped, m.conflicts, m.propagation, m.propagationLost, m.gauges,
	}
}

// register registers all collectors, or none.
func (m *metrics) register(r prometheus.Registerer) error {
	if r == nil {
		return nil
	}
	for i, c := range m.collectors() {
		if err := r.Register(c); err != nil {
			for _, done := range m.collectors()[:i] {
				r.Unregister(done)
			}
			return err
		}
	}
	return nil
}

func (m *metrics) unregister(r prometheus.Registerer) {
	if r == nil {
		return
	}
	for _, c := range m.collectors() {
		r.Unregister(c)
	}
}

func (m *metrics) ignore(reason string) { m.ignored.WithLabelValues(reason).Inc() }

// ignoreError counts a message that [wire.Decode] refused.
func (m *metrics) ignoreError(err error) {
	switch {
	case errors.Is(err, wire.ErrVersion):
		m.ignore(ignoredVersion)
	case errors.Is(err, wire.ErrOversize):
		m.ignore(ignoredOversize)
	default:
		m.ignore(ignoredMalformed)
	}
}

func (m *metrics) countSent(kind string, bytes int) {
	m.sent.WithLabelValues(kind).Inc()
	m.sentBytes.WithLabelValues(kind).Add(float64(bytes))
}

func (m *metrics) countReceived(kind string, bytes int) {
	m.received.WithLabelValues(kind).Inc()
	m.receivedBytes.WithLabelValues(kind).Add(float64(bytes))
}

func (m *metrics) countMerged(result replica.Result) {
	switch result {
	case replica.Changed:
		m.entries.WithLabelValues(receivedNew).Inc()
	case replica.Known:
		m.entries.WithLabelValues(receivedKnown).Inc()
	case replica.Older:
		m.entries.WithLabelValues(receivedOlder).Inc()
	case replica.Full:
		m.ignore(ignoredFull)
	}
}

// CountBytes implements [transport.Meter].
func (m *metrics) CountBytes(direction, protocol string, bytes int) {
	if bytes > 0 {
		m.network.WithLabelValues(direction, protocol).Add(float64(bytes))
	}
}

// Refuse implements [transport.Meter].
func (m *metrics) Refuse(reason transport.Refusal) { m.ignore(string(reason)) }

// CountJoin implements [join.Meter].
func (m *metrics) CountJoin(err error) {
	result := "ok"
	if err != nil {
		result = "error"
	}
	m.joins.WithLabelValues(result).Inc()
}

// CountLookupError implements [join.Meter].
func (m *metrics) CountLookupError() { m.seedErrors.Inc() }

func counters(name, help string, labels ...string) *prometheus.CounterVec {
	opts := prometheus.CounterOpts{Namespace: "kuberelay", Subsystem: "gossip", Name: name, Help: help}
	return prometheus.NewCounterVec(opts, labels)
}

func count(name, help string) prometheus.Counter {
	return prometheus.NewCounter(prometheus.CounterOpts{Namespace: "kuberelay", Subsystem: "gossip", Name: name, Help: help})
}
