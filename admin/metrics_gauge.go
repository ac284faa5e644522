package admin

import (
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

func constGauge(desc *prometheus.Desc, value float64, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
}

func boolGauge(desc *prometheus.Desc, on bool, labels ...string) prometheus.Metric {
	return constGauge(desc, oneIf(on), labels...)
}

func oneIf(on bool) float64 {
	if on {
		return 1
	}
	return 0
}

// pairedGauge is like the result of constGauge, but can share its label pairs. Each upstream has a dozen
// series with the same pairs.
type pairedGauge struct {
	desc   *prometheus.Desc
	labels []*dto.LabelPair
	value  float64
}

// newPairedGauge takes the descriptor's labels, sorted by name.
func newPairedGauge(desc *prometheus.Desc, value float64, labels ...*dto.LabelPair) prometheus.Metric {
	return &pairedGauge{desc, labels, value}
}

// Desc implements [prometheus.Metric].
func (g *pairedGauge) Desc() *prometheus.Desc { return g.desc }

// Write implements [prometheus.Metric].
func (g *pairedGauge) Write(out *dto.Metric) error {
	out.Label = g.labels
	out.Gauge = &dto.Gauge{Value: &g.value}
	return nil
}

func labelPair(name, value string) *dto.LabelPair { return &dto.LabelPair{Name: &name, Value: &value} }

func labelPairs(name string, values []string) (pairs []*dto.LabelPair) {
	for _, value := range values {
		pairs = append(pairs, labelPair(name, value))
	}
	return pairs
}
