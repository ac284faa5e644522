package relay

import (
	"net"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/kuberelay/kuberelay/internal/net/duplex"
)

// metrics have bounded labels: clusters are configured, and peers have certificates.
type metrics struct {
	dialed, served  *prometheus.GaugeVec
	reachable       reachability
	bytes, refusals *prometheus.CounterVec
}

func newMetrics(registerer prometheus.Registerer, checks *atomic.Pointer[map[string]check], expiry func() float64) *metrics {
	f := promauto.With(registerer)
	gauge := func(name, help string, labels ...string) *prometheus.GaugeVec {
		return f.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, labels)
	}
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	m := &metrics{
		dialed: gauge("kuberelay_relayed_connections", "Connections that this host has to API servers through a peer.", "cluster", "peer"),
		served: gauge("kuberelay_relay_served_connections", "Connections that a peer has to API servers through this host.", "cluster", "peer"),
		reachable: reachability{
			desc:   prometheus.NewDesc("kuberelay_relay_peer_reachable", "Whether a peer's relay accepted this host at the last check.", []string{"peer"}, nil),
			checks: checks,
		},
		bytes:    counter("kuberelay_relay_bytes_total", "Bytes that this host has relayed for a peer.", "peer", "direction"),
		refusals: counter("kuberelay_relay_refusals_total", "Connections that this host's relay has refused.", "reason"),
	}
	if registerer != nil {
		registerer.MustRegister(m.reachable)
	}
	f.NewGaugeFunc(prometheus.GaugeOpts{Name: "kuberelay_relay_certificate_expiry_timestamp_seconds", Help: "When the relay's certificate expires."}, expiry)
	for _, r := range refusals[Accepted+1:] {
		m.refusals.WithLabelValues(r.reason)
	}
	return m
}

// reachability reads the latest checks of the peers' relays at each scrape.
type reachability struct {
	desc   *prometheus.Desc
	checks *atomic.Pointer[map[string]check]
}

// Describe implements [prometheus.Collector].
func (r reachability) Describe(to chan<- *prometheus.Desc) { to <- r.desc }

// Collect implements [prometheus.Collector].
func (r reachability) Collect(to chan<- prometheus.Metric) {
	for peer, c := range *r.checks.Load() {
		value := 0.0
		if c.err == nil {
			value = 1
		}
		metric, err := prometheus.NewConstMetric(r.desc, prometheus.GaugeValue, value, peer)
		if err != nil {
			metric = prometheus.NewInvalidMetric(r.desc, err)
		}
		to <- metric
	}
}

// Values of the label direction.
const (
	toServer = "to_server"
	toPeer   = "to_peer"
)

// side counts the bytes that are read from a connection.
func (m *metrics) side(c net.Conn, peer, direction string) duplex.Side {
	bytes := m.bytes.WithLabelValues(peer, direction)
	return duplex.Side{Conn: c, Passed: func(n int) { bytes.Add(float64(n)) }}
}

// prepare creates a peer's series, so that the first use of a route shows as an increase.
func (m *metrics) prepare(peer string, clusters []string) {
	for _, cluster := range clusters {
		m.dialed.WithLabelValues(cluster, peer)
	}
	m.bytes.WithLabelValues(peer, toServer)
	m.bytes.WithLabelValues(peer, toPeer)
}
