package admin

import (
	"github.com/prometheus/client_golang/prometheus"

	guarded "github.com/kuberelay/kuberelay/internal/run/guard"
)

// stalled is kuberelay_stalled. It is computed at each scrape, so that no part
// that may itself be stuck has to set it.
type stalled struct {
	desc *prometheus.Desc
	read func() map[string]bool
}

// Stalled exports which parts of the process are stuck: read returns all
// monitored parts, and whether each is stuck. It must not block. Call Stalled
// once.
func (m *Metrics) Stalled(read func() map[string]bool) {
	m.registry.MustRegister(&stalled{prometheus.NewDesc("kuberelay_stalled",
		"1 for a part of the process that is stuck, 0 for the others.", []string{"what"}, nil), read})
}

// Describe implements [prometheus.Collector].
func (s *stalled) Describe(descs chan<- *prometheus.Desc) { descs <- s.desc }

var metricsGuard = guarded.At("metrics")

// Collect implements [prometheus.Collector].
func (s *stalled) Collect(metrics chan<- prometheus.Metric) {
	metricsGuard.Do(func() { // client_golang starts a goroutine for each collector
		for what, stuck := range s.read() {
			metrics <- boolGauge(s.desc, stuck, label(what))
		}
	})
}
