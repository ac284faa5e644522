package admin

import (
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestARegistryGathersWhatTheLibraryDoes(t *testing.T) {
	counters, durations, late := counter("a_total", "A.", "x", "y"), histogram("b_seconds", "B.", "x"), gauge("c", "C.")
	desc := newDesc("d", "D.", "x")
	computed := []prometheus.Metric{constGauge(desc, 1, "1"), constGauge(desc, 2, "2")}
	collector := prometheus.CollectorFunc(func(to chan<- prometheus.Metric) {
		for _, m := range computed {
			to <- m
		}
	})
	ours, library := newRegistry(), prometheus.NewPedanticRegistry()
	ours.MustRegister(counters, durations, collector)
	library.MustRegister(counters, durations, collector)
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"series are added", func() {
			for i := range 8 {
				counters.WithLabelValues(strconv.Itoa(i%3), strconv.Itoa(i)).Add(float64(i))
				durations.WithLabelValues(strconv.Itoa(i)).Observe(float64(i))
			}
		}},
		{"a value changes", func() { counters.WithLabelValues("1", "4").Inc() }},
		{"a series replaces another", func() {
			counters.DeleteLabelValues("1", "4")
			counters.WithLabelValues("4", "1").Inc()
		}},
		{"a series is removed", func() { durations.DeleteLabelValues("7") }},
		{"a duplicate replaces a series", func() { computed[1] = computed[0] }},
		{"an error replaces a series", func() { computed[1] = prometheus.NewInvalidMetric(desc, errors.New("broken")) }},
		{"the series is back", func() { computed[1] = constGauge(desc, 3, "2") }},
		{"a collector is registered", func() {
			late.WithLabelValues().Set(1)
			if err := errors.Join(ours.Register(late), library.Register(late)); err != nil || ours.Register(late) == nil {
				t.Errorf("the first registration fails (%v), or the second does not", err)
			}
		}},
		{"a collector is unregistered", func() {
			ours.Unregister(counters)
			library.Unregister(counters)
		}},
	} {
		step.do()
		want, wantErr := library.Gather()
		for range 2 {
			got, err := ours.Gather()
			if diff := cmp.Diff(want, got, protocmp.Transform()); diff != "" || fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Errorf("%s: got the error %v, want %v; (-want +got):\n%s", step.name, err, wantErr, diff)
			}
		}
	}
}

func TestTheSameSeriesAreNotCheckedAgain(t *testing.T) {
	r := filled().Registry()
	r.Gather()
	first := r.order.Load()
	var scrapes sync.WaitGroup
	for range maxScrapes {
		scrapes.Go(func() { r.Gather() })
	}
	scrapes.Wait()
	if len(first.positions) == 0 || r.order.Load() != first {
		t.Error("the series were sorted again")
	}
}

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
