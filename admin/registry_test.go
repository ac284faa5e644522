package admin

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestTheLabelsOfComputedGaugesMatchTheirDescriptors(t *testing.T) {
	pedantic := prometheus.NewPedanticRegistry()
	pedantic.MustRegister(stateGauges{filled()})
	if _, err := pedantic.Gather(); err != nil {
		t.Error(err)
	}
}

func TestAScrapeOutlivesACollectorThatPanics(t *testing.T) {
	r := newRegistry()
	r.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "a", Help: "A gauge."}))
	planted := plant.At(t, "metrics")
	r.Gather()
	planted.Await()
	if families, err := r.Gather(); len(families) != 1 || err != nil {
		t.Errorf("the next scrape has %v, %v", families, err)
	}
}
