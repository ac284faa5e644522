package admin

import (
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// other is the label value that replaces unknown values.
const other = "other"

// Bounds on the number of series, whatever clients and clusters send. Beyond
// them, "other" replaces the labels that vary.
const (
	maxRequestSeries = 10000
	maxReasonSeries  = 256
)

// durationBuckets, in seconds, range from a cached response to the API server's limit for short
// requests, --request-timeout=60s.
var durationBuckets = []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60}

// Metrics are all metrics of kuberelay, on a registry of their own. Methods may
// be called from any goroutine. Label values are bounded: see each method.
// Series that are known in advance exist from the start with value 0, so that
// rate() sees the first event.
type Metrics struct {
	registry  *Registry
	readState atomic.Pointer[func() GaugeState] // see [Metrics.Gauges]

	requests        *prometheus.CounterVec
	outcomes        *prometheus.CounterVec
	outcomesOf      sync.Map // *clusterOutcomes by the cluster's name
	limited         *prometheus.CounterVec
	requestDuration *prometheus.HistogramVec
	inFlight        *prometheus.GaugeVec
	streams         map[string]prometheus.Gauge

	upstreamRequests *prometheus.CounterVec
	upstreamDuration *prometheus.HistogramVec
	mismatched       *prometheus.CounterVec
	upstreamState    *prometheus.Desc
	breakerState     *prometheus.Desc
	breakerChanges   *prometheus.CounterVec
	upstreamFailing  *prometheus.Desc
	upstreamPrivate  *prometheus.Desc
	failoverLost     *prometheus.Desc
	latestServed     *prometheus.Desc
	clientMoves      *prometheus.CounterVec
	upstreamClients  *prometheus.Desc
	upstreamInfo     *prometheus.Desc
	upstreams        upstreamSet

	retries           *prometheus.CounterVec
	budgetExhausted   *prometheus.CounterVec
	denied            *prometheus.CounterVec
	resumes           *prometheus.CounterVec
	hedges            *prometheus.CounterVec
	hostsRefused      *prometheus.CounterVec
	sharedWatches     *prometheus.GaugeVec
	sharedClients     *prometheus.GaugeVec
	gap               prometheus.Histogram
	unsharedFailures  *prometheus.CounterVec
	isolatedErrors    *prometheus.CounterVec
	credentialRefresh *prometheus.CounterVec
	credentialExpiry  *prometheus.Desc
	serve             serveMetrics
	failovers         atomic.Uint64 // see [Metrics.Totals]

	requestCache *cache[requestKey, *RequestMetrics]
	loadCache    *cache[string, *clusterLoad] // by cluster
	retryCache   *cache[string, *reasonCache] // by cluster
	refreshCache *cache[string, *reasonCache] // by credential
	deniedCache  *reasonCache

	loads stall.Query[map[string]*clusterLoad] // reads loadCache for a scrape
}

// reasonCache has a counter for each reason or result.
type reasonCache = cache[string, prometheus.Counter]

// Build names the binary for kuberelay_build_info.
type Build struct {
	Version  string // shown as it is
	Revision string // VCS revision; empty: what the Go toolchain recorded
}

// NewMetrics makes the metrics and registers them, together with the Go
// runtime's and the process's, on a new registry.
func NewMetrics(b Build) *Metrics {
	m := &Metrics{
		registry: newRegistry(),
		requests: counter("requests_total", "Completed requests, by kind of request and the HTTP status sent to the client.",
			"listener", "cluster", "client", "verb", "group", "resource", "code"),
		requestDuration: histogram("request_duration_seconds",
			"Time from a request's arrival to the end of its response, excluding streams.",
			"listener", "cluster", "verb"),
		outcomes: counter("request_outcomes_total",
			"All requests for a cluster, by outcome. The series are initialized to 0.", "cluster", "outcome"),
		limited: counter("limited_total",
			"Requests that were refused because their client exceeded a rate or concurrency limit.", "client"),
		inFlight: gauge("requests_in_flight", "Requests in flight, excluding streams.", "cluster"),

		upstreamRequests: counter("upstream_requests_total", "Attempts to send a request to an API server, by outcome.",
			"cluster", "upstream", "outcome"),
		upstreamDuration: histogram("upstream_duration_seconds",
			"Time from the start of an attempt to the first byte of the API server's response.",
			"cluster", "upstream"),
		mismatched: counter("mismatched_answers_total",
			"API server responses that were discarded because they belonged to other requests.",
			"cluster", "upstream"),
		upstreamState: newDesc("upstream_state",
			"1 for the state an API server is in, 0 for the others.", "cluster", "upstream", "state"),
		upstreamInfo: newDesc("upstream_info", "1, with an API server's version and the version whose API it serves.",
			"cluster", "upstream", "version", "api_version"),
		breakerState: newDesc("breaker_state",
			"1 for the state an API server's circuit breaker is in, 0 for the others.", "cluster", "upstream", "state"),
		breakerChanges: counter("breaker_transitions_total",
			"Changes of an API server's circuit breaker, by the new state.", "cluster", "upstream", "state"),
		upstreamPrivate: newDesc("upstream_private",
			"1 for an address that the cluster lists, but that only its load balancer can reach, else 0.", "cluster", "upstream"),
		failoverLost: newDesc("failover_lost",
			"1 while a server has failed and at most one is usable, else 0. Absent until that is known, and while nothing is served.", "cluster"),
		latestServed: newDesc("latest_requests_served",
			"1 while the latest requests show that the cluster is served, whatever its health checks say, else 0.", "cluster"),
		upstreamFailing: newDesc("upstream_failing",
			"1 for 10 to 160 minutes after an API server has repeatedly failed requests that another one served.",
			"cluster", "upstream"),
		upstreamClients: newDesc("upstream_clients",
			"Clients that the sticky policy keeps at an API server. Each counts for five minutes after its last request.",
			"cluster", "upstream"),
		clientMoves: counter("client_moves_total",
			"Clients that left an API server because another one served a request that it had failed.",
			"cluster", "upstream"),

		retries: counter("retries_total",
			"Retries, by the reason that the previous attempt failed.", "cluster", "reason"),
		budgetExhausted: counter("retry_budget_exhausted_total",
			"Retries skipped because the retry budget was exhausted.", "cluster"),
		denied: counter("denied_total", "Requests that kuberelay itself refused, by reason.", "reason"),
		resumes: counter("stream_resumes_total",
			"Watches and followed logs that lost their API server, by whether they continued on another one, and the reason.",
			"cluster", "result", "reason"),
		gap: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "kuberelay", Name: "stream_gap_seconds", Buckets: durationBuckets,
			Help: "How long a watch or followed log had no API server before it continued on another one.",
		}),
		hedges: counter("hedges_total",
			"Slow reads eligible for hedging to a second API server, by result.", "cluster", "result"),
		hostsRefused: counter("hosts_refused_total",
			"Probes that found another kuberelay host with a certificate that does not verify, or with another cluster.",
			"cluster", "reason"),
		sharedWatches: gauge("shared_watches", "Watches at API servers that clients share.", "cluster"),
		sharedClients: gauge("shared_watch_clients", "Watches of clients that read from a shared watch.", "cluster"),
		isolatedErrors: counter("isolated_errors_total",
			"Requests that count as failed_by_cluster, but show no outage of the cluster, by kind.", "cluster", "kind"),
		unsharedFailures: counter("unshared_credential_failures_total",
			"Requests that failed because of one client's own credential.", "cluster", "client"),
		credentialRefresh: counter("credential_refresh_total",
			"Attempts to get a new credential, by result.", "credential", "result"),
		credentialExpiry: newDesc("credential_expiry_timestamp_seconds",
			"When the current credential expires, in Unix time; absent if it does not, or if that is unknown.",
			"credential"),
	}
	streams := gauge("streams", "Open watches, log follows and upgraded connections, by kind.", "kind")
	info := gauge("build_info", "1, with the version of this binary in the labels.", "version", "revision", "goversion")
	m.serve = newServeMetrics()
	m.Gauges(func() GaugeState { return GaugeState{} })
	m.registry.MustRegister(m.serve.counters()...)
	m.registry.MustRegister(
		m.requests, m.outcomes, m.limited, m.requestDuration, streams, stateGauges{m},
		m.upstreamRequests, m.upstreamDuration, m.mismatched, m.breakerChanges, m.clientMoves,
		m.retries, m.budgetExhausted, m.resumes, m.gap, m.hedges, m.hostsRefused,
		m.denied, m.credentialRefresh, m.unsharedFailures, m.isolatedErrors,
		info, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)

	m.requestCache = newCache(maxRequestSeries, m.bindRequest, foldRequest)
	m.loadCache = newNameCache(m.bindLoad)
	m.loads.Read = m.loadCache.all
	m.retryCache = reasonsByName(m.retries)
	m.refreshCache = reasonsByName(m.credentialRefresh)
	m.deniedCache = newCache(maxReasonSeries, func(reason string) prometheus.Counter {
		if reason == "" {
			reason = other // an empty label counts as absent
		}
		return m.denied.WithLabelValues(label(reason))
	}, foldAll)

	m.streams = make(map[string]prometheus.Gauge, len(streamKinds))
	for _, kind := range streamKinds {
		m.streams[kind] = streams.WithLabelValues(kind)
	}
	for _, reason := range deniedReasons {
		m.deniedCache.get(reason)
	}
	info.WithLabelValues(label(b.Version), label(revision(b.Revision)), runtime.Version()).Set(1)
	return m
}

// Registry is the registry that /metrics serves.
func (m *Metrics) Registry() *Registry { return m.registry }

// RetryBudgetExhausted counts an attempt that was not made because the
// cluster's retry budget was exhausted.
func (m *Metrics) RetryBudgetExhausted(cluster string) {
	m.budgetExhausted.WithLabelValues(label(cluster)).Inc()
}

// CredentialRefresh counts an attempt to get a new credential. The result is a
// word fixed in the code, such as "ok".
func (m *Metrics) CredentialRefresh(credential, result string) {
	results := m.refreshCache.get(credential)
	results.get("error") // so that increase() sees the first failure
	results.get(result).Inc()
}

func counter(name, help string, labels ...string) *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "kuberelay", Name: name, Help: help}, labels)
}

func gauge(name, help string, labels ...string) *prometheus.GaugeVec {
	return prometheus.NewGaugeVec(prometheus.GaugeOpts{Namespace: "kuberelay", Name: name, Help: help}, labels)
}

// newDesc describes a gauge whose values are read at each scrape.
func newDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("kuberelay_"+name, help, labels, nil)
}

func histogram(name, help string, labels ...string) *prometheus.HistogramVec {
	return prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Namespace: "kuberelay", Name: name, Help: help, Buckets: durationBuckets,
	}, labels)
}

// reasonsByName caches the series of a counter whose labels are a configured name and a reason. Each name
// has its own bound on reasons.
func reasonsByName(vec *prometheus.CounterVec) *cache[string, *reasonCache] {
	return newNameCache(func(name string) *reasonCache {
		bind := func(reason string) prometheus.Counter { return vec.WithLabelValues(label(name), label(reason)) }
		return newCache(maxReasonSeries, bind, foldAll)
	})
}

func foldAll(string) string { return other }

// label truncates a label value and replaces invalid UTF-8, on which Prometheus' WithLabelValues panics.
func label(v string) string {
	const maxLength = 256
	if len(v) > maxLength {
		v = v[:maxLength]
	}
	return strings.ToValidUTF8(v, "?")
}

// vcsRevision is the revision, for builds without access to the repository:
// -ldflags "-X github.com/kuberelay/kuberelay/admin.vcsRevision=0123abcd".
var vcsRevision string

func revision(given string) string {
	if given != "" {
		return given
	}
	if vcsRevision != "" {
		return vcsRevision
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return s.Value
			}
		}
	}
	return "unknown"
}
