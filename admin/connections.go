package admin

import "github.com/prometheus/client_golang/prometheus"

// Connections holds the connection counts of one listener.
type Connections struct {
	Open    int               // currently open
	Refused map[string]uint64 // totals by reason, from a fixed set of reasons
}

// Connections returns the admin server's own connection counts.
func (s *Server) Connections() Connections { return Connections{s.limiter.Len(), s.limiter.Refused()} }

// connections reads the listeners' connections at each scrape.
type connections struct {
	open, refused *prometheus.Desc
	read          func() map[string]Connections // by the listener's name
}

// Connections exports what read returns at each scrape.
func (m *Metrics) Connections(read func() map[string]Connections) {
	m.registry.MustRegister(&connections{
		open: prometheus.NewDesc("kuberelay_connections", "Open connections of clients.", []string{"listener"}, nil),
		refused: prometheus.NewDesc("kuberelay_connections_refused_total",
			"Connections closed, or requests refused, because a peer or a listener had too many, or because of the PROXY protocol, by reason.",
			[]string{"listener", "reason"}, nil),
		read: read,
	})
}

// Describe implements [prometheus.Collector].
func (c *connections) Describe(to chan<- *prometheus.Desc) { to <- c.open; to <- c.refused }

// Collect implements [prometheus.Collector].
func (c *connections) Collect(to chan<- prometheus.Metric) {
	for listener, counts := range c.read() {
		to <- prometheus.MustNewConstMetric(c.open, prometheus.GaugeValue, float64(counts.Open), label(listener))
		for reason, n := range counts.Refused {
			to <- prometheus.MustNewConstMetric(c.refused, prometheus.CounterValue, float64(n), label(listener), reason)
		}
	}
}
