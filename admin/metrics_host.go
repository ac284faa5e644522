package admin

import "github.com/prometheus/client_golang/prometheus"

// hostState reads the state of the host at each scrape.
type hostState struct {
	able, drained *prometheus.Desc
	read          func() (able map[string]bool, drained bool)
}

// Host exports what read returns at each scrape. able says for each cluster whether this host can
// serve it, regardless of API server health and drains. drained says whether the host is drained. read
// must not block. Call Host once.
func (m *Metrics) Host(read func() (able map[string]bool, drained bool)) {
	m.registry.MustRegister(&hostState{
		able: prometheus.NewDesc("kuberelay_host_can_serve",
			"0 while this host is not ready for a cluster because of its credentials, issuers, certificates, files or removal, else 1.",
			[]string{"cluster"}, nil),
		drained: prometheus.NewDesc("kuberelay_host_drained", "1 while an operator has drained this host, else 0.", nil, nil),
		read:    read,
	})
}

// Describe implements [prometheus.Collector].
func (h *hostState) Describe(to chan<- *prometheus.Desc) {
	to <- h.able
	to <- h.drained
}

// Collect implements [prometheus.Collector].
func (h *hostState) Collect(to chan<- prometheus.Metric) {
	metricsGuard.Do(func() {
		clusters, drained := h.read()
		to <- boolGauge(h.drained, drained)
		for cluster, able := range clusters {
			to <- boolGauge(h.able, able, label(cluster))
		}
	})
}
