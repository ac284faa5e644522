package admin

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// Registry is like a [prometheus.Registry], but keeps collecting apart from checking and sorting the series. A
// [scrapeHandler] can thus skip the latter while the series stay the same.
type Registry struct {
	collectors *prometheus.Registry // of concurrentCollector; it is never gathered
	collected  atomic.Int64         // how many metrics the collectors sent last time
}

func newRegistry() *Registry { return &Registry{collectors: prometheus.NewRegistry()} }

// Register implements [prometheus.Registerer].
func (r *Registry) Register(c prometheus.Collector) error {
	return r.collectors.Register(concurrentCollector{c})
}

// MustRegister implements [prometheus.Registerer].
func (r *Registry) MustRegister(all ...prometheus.Collector) {
	for _, c := range all {
		r.collectors.MustRegister(concurrentCollector{c})
	}
}

// Unregister implements [prometheus.Registerer].
func (r *Registry) Unregister(c prometheus.Collector) bool { return r.collectors.Unregister(c) }

// Gather implements [prometheus.Gatherer].
func (r *Registry) Gather() ([]*dto.MetricFamily, error) {
	g, err := checkAndSort(r.collect())
	return g.families, err
}

// collect runs all collectors.
func (r *Registry) collect() []prometheus.Metric {
	metrics := make([]prometheus.Metric, 0, r.collected.Load())
	collected := make(chan prometheus.Metric, 1000) // as large as the library's
	concurrentCollector{r.collectors}.Collect(collected)
	for running := 0; ; {
		m := <-collected
		change, isChange := m.(runningChange)
		if !isChange {
			metrics = append(metrics, m)
			continue
		}
		running += change.by
		if running == 0 {
			r.collected.Store(int64(len(metrics)))
			return metrics
		}
	}
}

// concurrentCollector collects on a goroutine of its own, so that the waits for stuck parts do not add up. It
// sends a runningChange before and after the metrics.
type concurrentCollector struct{ prometheus.Collector }

// runningChange is no metric, but says that a collector has started or finished.
type runningChange struct {
	prometheus.Metric
	by int
}

// Collect implements [prometheus.Collector].
func (c concurrentCollector) Collect(to chan<- prometheus.Metric) {
	to <- runningChange{by: 1}
	metricsGuard.Go(func() { c.Collector.Collect(to) }, func() { to <- runningChange{by: -1} })
}

// gathered is a set of series that the library has checked and sorted.
type gathered struct {
	families []*dto.MetricFamily
	metricOf map[*dto.Metric]prometheus.Metric // what has written each series
}

// checkAndSort has a [prometheus.Registry] gather the metrics. After an error, it returns those without a fault.
func checkAndSort(metrics []prometheus.Metric) (gathered, error) {
	metricOf := make(map[*dto.Metric]prometheus.Metric, len(metrics))
	registry := prometheus.NewRegistry()
	registry.MustRegister(tracingCollector{metrics, metricOf})
	families, err := registry.Gather()
	return gathered{families, metricOf}, err
}

// tracingCollector sends given metrics, and records which of them writes each [dto.Metric].
type tracingCollector struct {
	metrics  []prometheus.Metric
	metricOf map[*dto.Metric]prometheus.Metric // Gather writes all metrics on its caller's goroutine
}

// Describe implements [prometheus.Collector]. The descriptors were checked when their collectors were registered.
func (tracingCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (c tracingCollector) Collect(to chan<- prometheus.Metric) {
	for _, m := range c.metrics {
		to <- tracedMetric{m, c.metricOf}
	}
}

type tracedMetric struct {
	prometheus.Metric
	metricOf map[*dto.Metric]prometheus.Metric
}

// Write implements [prometheus.Metric].
func (m tracedMetric) Write(out *dto.Metric) error {
	m.metricOf[out] = m.Metric
	return m.Metric.Write(out)
}
