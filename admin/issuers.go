package admin

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// EventIssuer is the kind of [Event] for when fetching an issuer's JWKS fails or recovers.
const EventIssuer = "issuer"

// IssuerStatus is one OpenID Connect issuer that clients authenticate with.
type IssuerStatus struct {
	URL       string    `json:"url"`
	Keys      int       `json:"keys"`               // the number of signing keys (JWKS) in use
	FetchedAt time.Time `json:"fetchedAt,omitzero"` // when the keys were last fetched
	ExpiresAt time.Time `json:"expiresAt,omitzero"` // when the cached keys expire unless a fetch succeeds
	Error     string    `json:"error,omitempty"`    // why the last fetch failed
	Cause     string    `json:"cause,omitempty"`    // the kind of error, if it is known: url or certificate
}

// issuers reads the issuers' state at each scrape.
type issuers struct {
	up, expiry *prometheus.Desc
	read       func() []IssuerStatus
}

// Issuers exports what read returns at each scrape.
func (m *Metrics) Issuers(read func() []IssuerStatus) {
	labels := []string{"issuer"}
	m.registry.MustRegister(&issuers{
		up: prometheus.NewDesc("kuberelay_issuer_up",
			"1 if the last fetch of an OIDC issuer's signing keys (JWKS) succeeded, else 0.", labels, nil),
		expiry: prometheus.NewDesc("kuberelay_issuer_keys_expiry_timestamp_seconds",
			"When an issuer's cached JWKS expires unless a fetch succeeds, in Unix time; 0 if it was never fetched.",
			labels, nil),
		read: read,
	})
}

// Describe implements [prometheus.Collector].
func (c *issuers) Describe(to chan<- *prometheus.Desc) {
	to <- c.up
	to <- c.expiry
}

// Collect implements [prometheus.Collector].
func (c *issuers) Collect(to chan<- prometheus.Metric) {
	for _, i := range c.read() {
		up := 0.0
		if i.Error == "" && i.Keys > 0 {
			up = 1
		}
		to <- prometheus.MustNewConstMetric(c.up, prometheus.GaugeValue, up, label(i.URL))
		to <- prometheus.MustNewConstMetric(c.expiry, prometheus.GaugeValue, float64(max(i.ExpiresAt.Unix(), 0)), label(i.URL))
	}
}
