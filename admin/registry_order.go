package admin

import (
	"hash/maphash"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// seriesID is a hash of a series' descriptor and label values. The library, too, tells series apart by 64 bits.
type seriesID uint64

var seriesSeed = maphash.MakeSeed()

func idOf(desc *prometheus.Desc, written *dto.Metric) seriesID {
	id := maphash.Comparable(seriesSeed, desc)
	for _, pair := range written.GetLabel() {
		id = maphash.Comparable(seriesSeed, [2]uint64{id, maphash.String(seriesSeed, pair.GetValue())})
	}
	return seriesID(id)
}

// seriesOrder is the order of a set of series that the library has found consistent. It is immutable.
type seriesOrder struct {
	families  []familyOrder
	positions map[seriesID]int // among the series of all families
	// descriptors are those in the IDs. While they are kept, no other descriptor gets one of their addresses.
	descriptors map[*prometheus.Desc]bool
}

// familyOrder is a [dto.MetricFamily] with only the number of its series.
type familyOrder struct {
	name, help, unit *string
	kind             *dto.MetricType
	series           int
}

// arrange reads the metrics' values, and puts them into the order. It reports whether the metrics are exactly
// the series of the order.
func (o *seriesOrder) arrange(metrics []prometheus.Metric) (families []*dto.MetricFamily, same bool) {
	if len(metrics) != len(o.positions) {
		return nil, false
	}
	values := make([]dto.Metric, len(metrics))
	sorted := make([]*dto.Metric, len(metrics))
	for i, m := range metrics {
		if m.Write(&values[i]) != nil {
			return nil, false
		}
		at, known := o.positions[idOf(m.Desc(), &values[i])]
		if !known || sorted[at] != nil {
			return nil, false
		}
		sorted[at] = &values[i]
	}
	for _, f := range o.families {
		series := sorted[:f.series:f.series]
		sorted = sorted[f.series:]
		families = append(families, &dto.MetricFamily{Name: f.name, Help: f.help, Unit: f.unit, Type: f.kind, Metric: series})
	}
	return families, true
}

// checkAndSort has a [prometheus.Registry] gather the metrics. It returns that result, and its order.
func checkAndSort(metrics []prometheus.Metric) ([]*dto.MetricFamily, *seriesOrder, error) {
	descriptorOf := make(map[*dto.Metric]*prometheus.Desc, len(metrics))
	registry := prometheus.NewRegistry()
	registry.MustRegister(tracingCollector{metrics, descriptorOf})
	families, err := registry.Gather()

	o := &seriesOrder{positions: make(map[seriesID]int, len(metrics)), descriptors: make(map[*prometheus.Desc]bool)}
	position := 0
	for _, f := range families {
		o.families = append(o.families, familyOrder{f.Name, f.Help, f.Unit, f.Type, len(f.Metric)})
		for _, m := range f.Metric {
			desc := descriptorOf[m]
			o.descriptors[desc] = true
			o.positions[idOf(desc, m)] = position
			position++
		}
	}
	if len(o.positions) != position { // two series have the same ID
		o = new(seriesOrder)
	}
	return families, o, err
}

// tracingCollector sends given metrics, and records the descriptor of each [dto.Metric] that they write.
type tracingCollector struct {
	metrics      []prometheus.Metric
	descriptorOf map[*dto.Metric]*prometheus.Desc // Gather writes all metrics on its caller's goroutine
}

// Describe implements [prometheus.Collector]. The descriptors were checked when their collectors were registered.
func (tracingCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (c tracingCollector) Collect(to chan<- prometheus.Metric) {
	for _, m := range c.metrics {
		to <- tracedMetric{m, c.descriptorOf}
	}
}

type tracedMetric struct {
	prometheus.Metric
	descriptorOf map[*dto.Metric]*prometheus.Desc
}

// Write implements [prometheus.Metric].
func (m tracedMetric) Write(out *dto.Metric) error {
	m.descriptorOf[out] = m.Desc()
	return m.Metric.Write(out)
}
