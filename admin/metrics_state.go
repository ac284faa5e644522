package admin

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/kuberelay/kuberelay/internal/cause"
)

// GaugeState is the state of a process at one scrape.
type GaugeState struct {
	// Clusters are the configured clusters.
	Clusters []ClusterStatus
	// CredentialExpiries has the expiry of each credential, by name. The zero time gives no series.
	CredentialExpiries map[string]time.Time
	// Config is nil without a configuration file.
	Config *ConfigStatus
	// Revoked is the number of revocations in force.
	Revoked int
	// NoticesWaiting is the number of notices that the webhook has not accepted yet.
	NoticesWaiting int
}

// Gauges exports what read returns at each scrape. read must not block.
func (m *Metrics) Gauges(read func() GaugeState) { m.readState.Store(&read) }

var (
	upstreamStateLabels = labelPairs("state", upstreamStates)
	breakerStateLabels  = labelPairs("state", breakerStates)
)

// stateGauges collects the gauges that depend on a [GaugeState].
type stateGauges struct{ *Metrics }

// Describe implements [prometheus.Collector].
func (g stateGauges) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{
		g.upstreamState, g.breakerState, g.upstreamInfo, g.upstreamFailing, g.upstreamClients,
		g.upstreamPrivate, g.failoverLost, g.latestServed, g.credentialExpiry,
		g.serve.reloadOK, g.serve.reloadAt, g.serve.revoked, g.serve.noticesWaiting,
	} {
		to <- desc
	}
	g.inFlight.Describe(to)
	g.sharedWatches.Describe(to)
	g.sharedClients.Describe(to)
}

// Collect implements [prometheus.Collector].
func (g stateGauges) Collect(to chan<- prometheus.Metric) {
	read := *g.readState.Load()
	metricsGuard.Do(func() {
		s := read()
		g.collectUpstreams(to, s.Clusters)
		g.collectFailover(to, s.Clusters)
		g.collectLatestRequests(to, s.Clusters)
		g.collectLoad(to, s.Clusters)
		g.collectExpiries(to, s.CredentialExpiries)
		to <- constGauge(g.serve.revoked, float64(s.Revoked))
		to <- constGauge(g.serve.noticesWaiting, float64(s.NoticesWaiting))
		if c := s.Config; c != nil {
			to <- boolGauge(g.serve.reloadOK, c.LastReload == nil || c.LastReload.OK)
			to <- constGauge(g.serve.reloadAt, unixSeconds(c.LoadedAt))
		}
	})
}

func (g stateGauges) collectUpstreams(to chan<- prometheus.Metric, clusters []ClusterStatus) {
	byLabels := make(map[upstreamKey]*UpstreamStatus) // long names may be truncated to the same label
	for _, c := range clusters {
		for i := range c.Upstreams {
			u := &c.Upstreams[i]
			byLabels[upstreamKey{label(c.Name), label(u.ID)}] = u
		}
	}
	for key, u := range byLabels {
		cluster, upstream := labelPair("cluster", key.cluster), labelPair("upstream", key.upstream)
		for _, state := range upstreamStateLabels {
			to <- newPairedGauge(g.upstreamState, oneIf(state.GetValue() == u.State), cluster, state, upstream)
		}
		for _, state := range breakerStateLabels {
			to <- newPairedGauge(g.breakerState, oneIf(state.GetValue() == u.Breaker), cluster, state, upstream)
		}
		to <- newPairedGauge(g.upstreamFailing, oneIf(u.Failing != nil), cluster, upstream)
		to <- newPairedGauge(g.upstreamPrivate, oneIf(cause.Cause(u.Cause) == cause.Private), cluster, upstream)
		to <- newPairedGauge(g.upstreamClients, float64(u.Clients), cluster, upstream)
		if u.Version != "" {
			to <- constGauge(g.upstreamInfo, 1, key.cluster, key.upstream, label(u.Version), label(u.APIVersion))
		}
	}
}

func (g stateGauges) collectFailover(to chan<- prometheus.Metric, clusters []ClusterStatus) {
	byLabel := make(map[string]bool)
	for _, c := range clusters {
		if c.FailoverLost != nil {
			byLabel[label(c.Name)] = *c.FailoverLost
		}
	}
	for name, lost := range byLabel {
		to <- boolGauge(g.failoverLost, lost, name)
	}
}

func (g stateGauges) collectLatestRequests(to chan<- prometheus.Metric, clusters []ClusterStatus) {
	byLabel := make(map[string]bool)
	for _, c := range clusters {
		byLabel[label(c.Name)] = c.LatestRequests == "served"
	}
	for name, served := range byLabel {
		to <- boolGauge(g.latestServed, served, name)
	}
}

func (g stateGauges) collectExpiries(to chan<- prometheus.Metric, byName map[string]time.Time) {
	byLabel := make(map[string]time.Time)
	for name, at := range byName {
		if !at.IsZero() {
			byLabel[label(name)] = at
		}
	}
	for name, at := range byLabel {
		to <- constGauge(g.credentialExpiry, unixSeconds(at), name)
	}
}

// clusterLoad has the gauges that a cluster's requests increment and decrement.
type clusterLoad struct{ inFlight, sharedWatches, sharedClients prometheus.Gauge }

func (m *Metrics) bindLoad(cluster string) *clusterLoad {
	return &clusterLoad{
		inFlight:      m.inFlight.WithLabelValues(label(cluster)),
		sharedWatches: m.sharedWatches.WithLabelValues(label(cluster)),
		sharedClients: m.sharedClients.WithLabelValues(label(cluster)),
	}
}

// collectLoad omits a removed cluster's gauges once its requests have ended.
func (g stateGauges) collectLoad(to chan<- prometheus.Metric, clusters []ClusterStatus) {
	configured := make(map[string]bool, len(clusters))
	for _, c := range clusters {
		configured[label(c.Name)] = true
	}
	byLabel := make(map[string]*clusterLoad, len(clusters))
	loads, _ := g.loads.Get()
	for name, load := range loads {
		byLabel[label(name)] = load
	}
	for name, load := range byLabel {
		for _, count := range []prometheus.Gauge{load.inFlight, load.sharedWatches, load.sharedClients} {
			if configured[name] || !isZero(count) {
				to <- count
			}
		}
	}
}

func isZero(g prometheus.Gauge) bool {
	var m dto.Metric
	_ = g.Write(&m) // cannot fail for a gauge
	return m.GetGauge().GetValue() == 0
}

func unixSeconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }
