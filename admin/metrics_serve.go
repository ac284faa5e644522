package admin

import (
	"github.com/prometheus/client_golang/prometheus"

	guarded "github.com/kuberelay/kuberelay/internal/run/guard"
)

// Reasons of [Metrics.StreamCut]: why kuberelay ended something in flight.
const (
	CutRevoked    = "revoked"    // an operator revoked the client
	CutExpired    = "expired"    // the client's token or certificate expired
	CutReload     = "reload"     // the client, its credential or its grant was removed, or the cluster's settings changed
	CutPolicy     = "policy"     // the policy no longer allows it
	CutCredential = "credential" // the credential it was made with was replaced
	CutDrain      = "drain"      // its API server was drained
	CutShutdown   = "shutdown"   // the process stops
	CutLimit      = "limit"      // the client exceeds its watch limit across all hosts
	CutRecording  = "recording"  // the exec session can no longer be recorded
	CutOperator   = "operator"   // an operator ended the exec session
	CutOther      = other
)

var cutReasons = []string{
	CutRevoked, CutExpired, CutReload, CutPolicy, CutCredential,
	CutDrain, CutShutdown, CutLimit, CutRecording, CutOperator, CutOther,
}

// Stages of [Metrics.AuditEvent], in the words of audit.k8s.io/v1.
const (
	AuditRequestReceived  = "RequestReceived"
	AuditResponseStarted  = "ResponseStarted"
	AuditResponseComplete = "ResponseComplete"
	AuditPanic            = "Panic"
	AuditOther            = other
)

var auditStages = []string{AuditRequestReceived, AuditResponseStarted, AuditResponseComplete, AuditPanic, AuditOther}

// serveMetrics are the metrics that only kuberelay serve uses.
type serveMetrics struct {
	reloadOK       *prometheus.Desc
	reloadAt       *prometheus.Desc
	revoked        *prometheus.Desc
	cutVec         *prometheus.CounterVec
	auditVec       *prometheus.CounterVec
	auditErrors    prometheus.Counter
	forwardedCut   prometheus.Counter
	panicVec       *prometheus.CounterVec
	noticeVec      *prometheus.CounterVec
	noticesWaiting *prometheus.Desc

	cut   map[string]prometheus.Counter // by reason, all of them; immutable
	audit map[string]prometheus.Counter // by stage, all of them; immutable
}

func newServeMetrics() serveMetrics {
	s := serveMetrics{
		reloadOK: newDesc("config_last_reload_successful",
			"1 if the latest version of the configuration file is in effect, 0 if it was refused."),
		reloadAt: newDesc("config_last_reload_success_timestamp_seconds",
			"When the current configuration was loaded, in Unix time."),
		cutVec: counter("streams_cut_total",
			"Requests and streams that kuberelay ended before they were complete, by reason.", "reason"),
		auditVec: counter("audit_events_total", "Audit events written, by stage.", "stage"),
		revoked:  newDesc("revoked_clients", "Configured clients that are currently revoked."),
		auditErrors: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "kuberelay", Name: "audit_errors_total", Help: "Audit events that could not be written.",
		}),
		forwardedCut: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "kuberelay", Name: "audit_forwarded_for_cut_total",
			Help: "Audit events whose X-Forwarded-For was too long.",
		}),
	}
	s.noticeVec = counter("webhook_notices_total",
		"Webhook notifications that were delivered (sent) or dropped (lost).", "result")
	bindAll(s.noticeVec, []string{"sent", "lost"})
	s.noticesWaiting = newDesc("webhook_notices_waiting", "Webhook notifications waiting for delivery.")
	s.panicVec = counter("panics_total", "Recovered panics, by location.", "where")
	for _, p := range guarded.Places() {
		s.panicVec.WithLabelValues(p.Name())
	}
	s.cut = bindAll(s.cutVec, cutReasons)
	s.audit = bindAll(s.auditVec, auditStages)
	return s
}

func bindAll(vec *prometheus.CounterVec, values []string) map[string]prometheus.Counter {
	counters := make(map[string]prometheus.Counter, len(values))
	for _, v := range values {
		counters[v] = vec.WithLabelValues(v)
	}
	return counters
}

func (s *serveMetrics) counters() []prometheus.Collector {
	return []prometheus.Collector{s.cutVec, s.auditVec, s.auditErrors, s.forwardedCut, s.noticeVec, s.panicVec}
}

// StreamCut counts a request or stream that kuberelay ended; a reason that is
// not one of the constants counts as "other".
func (m *Metrics) StreamCut(reason string) { count(m.serve.cut, reason) }

// AuditEvent counts an audit event that was written; a stage that is not one of
// the constants counts as "other".
func (m *Metrics) AuditEvent(stage string) { count(m.serve.audit, stage) }

// Panic counts a recovered panic. where is the name of the guard that recovered it.
func (m *Metrics) Panic(where string) { m.serve.panicVec.WithLabelValues(where).Inc() }

// AuditError counts an audit event that could not be written.
func (m *Metrics) AuditError() { m.serve.auditErrors.Inc() }

// AuditForwardedCut counts an audit event whose X-Forwarded-For was cut.
func (m *Metrics) AuditForwardedCut() { m.serve.forwardedCut.Inc() }

// NoticeSent counts a notice that the webhook has accepted.
func (m *Metrics) NoticeSent() { m.serve.noticeVec.WithLabelValues("sent").Inc() }

// NoticeLost counts a webhook notification that was dropped.
func (m *Metrics) NoticeLost() { m.serve.noticeVec.WithLabelValues("lost").Inc() }

func count(counters map[string]prometheus.Counter, value string) {
	c, ok := counters[value]
	if !ok {
		c = counters[other]
	}
	c.Inc()
}
