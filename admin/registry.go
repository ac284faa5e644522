package admin

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// Registry is like a [prometheus.Registry], but has the library check and sort the series only if they differ from
// those of the previous scrape. With many clusters, that is most of the work of gathering. Each scrape still runs
// all collectors.
type Registry struct {
	collectors *prometheus.Registry        // of concurrentCollector; it is never gathered
	order      atomic.Pointer[seriesOrder] // of the latest scrape without errors
}

func newRegistry() *Registry {
	r := &Registry{collectors: prometheus.NewRegistry()}
	r.order.Store(new(seriesOrder))
	return r
}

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
	order := r.order.Load()
	metrics := r.collect(len(order.positions))
	if families, same := order.arrange(metrics); same {
		return families, nil
	}
	families, order, err := checkAndSort(metrics)
	if err == nil {
		r.order.Store(order)
	}
	return families, err
}

// collect runs all collectors. expected is the probable number of metrics.
func (r *Registry) collect(expected int) []prometheus.Metric {
	metrics := make([]prometheus.Metric, 0, expected)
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
