package admin

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kuberelay/kuberelay/internal/cause"
)

// The kinds of certificate. Each comment also says, after the semicolon, what [CertificateStatus.Name] holds.
const (
	CertificateListener  = "listener"   // a listener's own certificate; the listener
	CertificateClientCA  = "client-ca"  // a listener's clientCAFile; the listener
	CertificateRelay     = "relay"      // the relay's own certificate; no name
	CertificateRelayCA   = "relay-ca"   // the relay's caFile; no name
	CertificateClusterCA = "cluster-ca" // the CA in a cluster's kubeconfig; the cluster
	CertificateIssuerCA  = "issuer-ca"  // an OpenID Connect issuer's caFile; the file's path
)

// CertificateStatus is a certificate that the process uses. Client certificates with which it
// calls a cluster are credentials instead: see [CredentialStatus].
type CertificateStatus struct {
	Kind      string    `json:"kind"`
	Name      string    `json:"name,omitempty"`
	ExpiresAt time.Time `json:"expiresAt"`
	DueAt     time.Time `json:"dueAt,omitzero"` // when it is due for renewal
}

// expiries reads the certificates and credentials at each scrape.
type expiries struct {
	certificate, due, fromFile, refused, unavailable, probesRefused *prometheus.Desc
	certificates                                                    func() []CertificateStatus
	credentials                                                     func() []CredentialStatus
}

// Expiries exports what the functions return at each scrape.
func (m *Metrics) Expiries(certificates func() []CertificateStatus, credentials func() []CredentialStatus) {
	m.registry.MustRegister(&expiries{
		certificate: prometheus.NewDesc("kuberelay_certificate_expiry_timestamp_seconds",
			"When a certificate in use expires, in Unix time.", []string{"kind", "name"}, nil),
		due: prometheus.NewDesc("kuberelay_certificate_due_timestamp_seconds",
			"When a certificate in use is due for renewal, in Unix time.", []string{"kind", "name"}, nil),
		fromFile: prometheus.NewDesc("kuberelay_credential_from_file",
			"1 for a credential that is read from a file, and that kuberelay does not renew.",
			[]string{"credential"}, nil),
		refused: prometheus.NewDesc("kuberelay_credential_refused",
			"1 while a cluster rejects a credential, or lets it impersonate none of its users, else 0.",
			[]string{"credential"}, nil),
		unavailable: prometheus.NewDesc("kuberelay_credential_unavailable",
			"1 while a credential is expired, unreadable or unobtainable, else 0.", []string{"credential"}, nil),
		probesRefused: prometheus.NewDesc("kuberelay_probe_credential_refused",
			"1 while health checks pass without their rejected credential, and no client uses that credential. Absent otherwise.",
			[]string{"cluster"}, nil),
		certificates: certificates, credentials: credentials,
	})
}

// Describe implements [prometheus.Collector].
func (e *expiries) Describe(to chan<- *prometheus.Desc) {
	to <- e.certificate
	to <- e.due
	to <- e.fromFile
	to <- e.refused
	to <- e.unavailable
	to <- e.probesRefused
}

// Collect implements [prometheus.Collector].
func (e *expiries) Collect(to chan<- prometheus.Metric) {
	for _, c := range e.certificates() {
		to <- prometheus.MustNewConstMetric(e.certificate, prometheus.GaugeValue,
			float64(c.ExpiresAt.Unix()), c.Kind, label(c.Name))
		if !c.DueAt.IsZero() {
			to <- constGauge(e.due, float64(c.DueAt.Unix()), c.Kind, label(c.Name))
		}
	}
	for _, c := range e.credentials() {
		to <- boolGauge(e.refused, c.Refused, label(c.Name))
		to <- boolGauge(e.unavailable, c.Unavailable, label(c.Name))
		if c.FromFile {
			to <- prometheus.MustNewConstMetric(e.fromFile, prometheus.GaugeValue, 1, label(c.Name))
		}
		if cause.Cause(c.Cause) == cause.ProbeCredentialRefused {
			to <- boolGauge(e.probesRefused, true, label(c.Cluster))
		}
	}
}
