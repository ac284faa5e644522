package admin

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// revocations reads the expiry times of the listeners' CRLs at each scrape.
type revocations struct {
	expiry *prometheus.Desc
	read   func() map[string]time.Time // by the listener's name
}

// Revocations exports what read returns at each scrape.
func (m *Metrics) Revocations(read func() map[string]time.Time) {
	m.registry.MustRegister(&revocations{
		expiry: prometheus.NewDesc("kuberelay_client_crl_expiry_timestamp_seconds",
			"When the first revocation list of client certificates expires, in Unix time.", []string{"listener"}, nil),
		read: read,
	})
}

// Describe implements [prometheus.Collector].
func (r *revocations) Describe(to chan<- *prometheus.Desc) { to <- r.expiry }

// Collect implements [prometheus.Collector].
func (r *revocations) Collect(to chan<- prometheus.Metric) {
	for listener, expires := range r.read() {
		to <- prometheus.MustNewConstMetric(r.expiry, prometheus.GaugeValue, float64(expires.Unix()), label(listener))
	}
}
