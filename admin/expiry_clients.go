package admin

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// ExpiringStatus is a client's credential that is in use, and is due for renewal.
type ExpiringStatus struct {
	Client    string    `json:"client"` // the client, or CLIENT/PERSON
	Kind      string    `json:"kind"`   // certificate, token, or stored for a credential from kuberelay users add
	Name      string    `json:"name"`   // its ID in the audit log, or the name of a stored credential
	ExpiresAt time.Time `json:"expiresAt"`
}

// clientExpiries exports one series per configured client and kind. A series per person would make the
// cardinality unbounded.
type clientExpiries struct {
	desc *prometheus.Desc
	read func() []ExpiringStatus
}

// ClientExpiries exports what read returns at each scrape. read must list the earliest expiry first.
func (m *Metrics) ClientExpiries(read func() []ExpiringStatus) {
	m.registry.MustRegister(&clientExpiries{read: read, desc: prometheus.NewDesc(
		"kuberelay_client_credential_expiry_timestamp_seconds",
		"When a client's first credential in use expires, in Unix time; absent until one is due for renewal.",
		[]string{"client", "kind"}, nil)})
}

// Describe implements [prometheus.Collector].
func (e *clientExpiries) Describe(to chan<- *prometheus.Desc) { to <- e.desc }

// Collect implements [prometheus.Collector].
func (e *clientExpiries) Collect(to chan<- prometheus.Metric) {
	exported := make(map[[2]string]bool)
	for _, c := range e.read() {
		client := revocable.Name(c.Client).Client()
		if labels := [2]string{label(client), c.Kind}; !exported[labels] && len(exported) < maxClients {
			exported[labels] = true
			to <- prometheus.MustNewConstMetric(e.desc, prometheus.GaugeValue, float64(c.ExpiresAt.Unix()), labels[:]...)
		}
	}
}
