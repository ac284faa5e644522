package admin

import (
	"compress/gzip"
	"errors"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

const (
	acceptText        = "text/plain;version=1.0.0;escaping=allow-utf-8"
	acceptOpenMetrics = "application/openmetrics-text;version=1.0.0"
	acceptProtobuf    = "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited"
)

type scraped struct {
	Code                        int
	ContentType, Encoding, Body string
}

func scrapeWith(t *testing.T, h http.Handler, target, accept, encoding string) scraped {
	t.Helper()
	r, w := httptest.NewRequest(http.MethodGet, target, nil), httptest.NewRecorder()
	r.Header.Set("Accept", accept)
	r.Header.Set("Accept-Encoding", encoding)
	h.ServeHTTP(w, r)
	s := scraped{w.Code, w.Header().Get("Content-Type"), w.Header().Get("Content-Encoding"), w.Body.String()}
	if s.Encoding == "gzip" {
		body, err := gzip.NewReader(w.Body)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(body)
		if err != nil {
			t.Fatal(err)
		}
		s.Body = string(text)
	}
	return s
}

func TestAScrapeHasTheLibrarysText(t *testing.T) {
	for _, accept := range []string{"", acceptText, acceptOpenMetrics, acceptProtobuf} {
		counters, durations, late := counter("a_total", "A.\n# B 1", "x", "y"), histogram("b_seconds", "B.", "x"), gauge("c", "C.")
		summary := prometheus.NewSummary(prometheus.SummaryOpts{Name: "s", Help: "S.", Objectives: map[float64]float64{0.5: 0.05}})
		untyped := prometheus.NewUntypedFunc(prometheus.UntypedOpts{Name: "u"}, func() float64 { return 7 })
		desc := newDesc("d", "D.", "x")
		computed := []prometheus.Metric{constGauge(desc, 1, "1"), constGauge(desc, 2, "2")}
		collector := prometheus.CollectorFunc(func(to chan<- prometheus.Metric) {
			for _, m := range computed {
				to <- m
			}
		})
		ours, library := newRegistry(), prometheus.NewPedanticRegistry()
		ours.MustRegister(counters, durations, summary, untyped, collector)
		library.MustRegister(counters, durations, summary, untyped, collector)
		type step struct {
			name string
			do   func()
		}
		steps := []step{
			{"series are added", func() {
				for i := range 8 {
					counters.WithLabelValues(strconv.Itoa(i%3), strconv.Itoa(i)).Add(float64(i))
					durations.WithLabelValues(strconv.Itoa(i)).Observe(float64(i))
				}
				counters.WithLabelValues("a\"} 1\n# b \\", "ü ").Inc()
			}},
			{"values change", func() {
				counters.WithLabelValues("1", "4").Add(1e6)
				durations.WithLabelValues("2").Observe(0.003)
				summary.Observe(2)
			}},
			{"a series replaces another", func() {
				counters.DeleteLabelValues("1", "4")
				counters.WithLabelValues("4", "1").Inc()
			}},
			{"a series is removed", func() { durations.DeleteLabelValues("7") }},
			{"a duplicate replaces a series", func() { computed[1] = computed[0] }},
			{"an error replaces a series", func() { computed[1] = prometheus.NewInvalidMetric(desc, errors.New("broken")) }},
			{"the series is back", func() { computed[1] = constGauge(desc, 3, "2") }},
			{"a series has a time stamp", func() {
				computed[1] = prometheus.NewMetricWithTimestamp(time.Unix(9, 0), constGauge(desc, 3, "3"))
			}},
			{"a collector is registered", func() {
				computed = computed[:1]
				late.WithLabelValues().Set(1)
				if err := errors.Join(ours.Register(late), library.Register(late)); err != nil || ours.Register(late) == nil {
					t.Errorf("the first registration fails (%v), or the second does not", err)
				}
			}},
			{"a collector is unregistered", func() {
				ours.Unregister(counters)
				library.Unregister(counters)
			}},
		}
		for _, v := range []float64{0, math.Copysign(0, -1), -1, 0.25, 1e-7, 999999, 1234567, 1.8e9, math.NaN(), math.Inf(1), math.Inf(-1)} {
			steps = append(steps, step{"a gauge has a new value", func() { computed[0] = constGauge(desc, v, "1") }})
		}
		reference := promhttp.HandlerFor(library, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, EnableOpenMetrics: true})
		h := withGzip(&scrapeHandler{registry: ours})
		for _, step := range steps {
			step.do()
			for _, request := range [][2]string{
				{"/metrics", ""}, {"/metrics", "gzip"}, {"/metrics", "br, gzip; q=0.8,identity;q=0.3"}, {"/metrics?name[]=s", "gzip;q=0.0"},
			} {
				want, got := scrapeWith(t, reference, request[0], accept, request[1]), scrapeWith(t, h, request[0], accept, request[1])
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("%s, %q, %q (-want +got):\n%s", step.name, accept, request, diff)
				}
			}
		}
	}
}

func TestTheSameSeriesAreNotEncodedAgain(t *testing.T) {
	m := filled()
	h := &scrapeHandler{registry: m.Registry()}
	accepts := []string{"", acceptText, acceptOpenMetrics}
	for _, accept := range accepts {
		scrapeWith(t, h, "/metrics", accept, "")
	}
	first := slices.Clone(h.templates)
	m.Upstream("prod", "a").FirstByte(time.Second)
	var scrapes sync.WaitGroup
	for _, accept := range accepts {
		scrapes.Go(func() { scrapeWith(t, h, "/metrics", accept, "") })
	}
	scrapes.Wait()
	if len(first) != len(accepts) || !slices.Equal(h.templates, first) {
		t.Errorf("%d formats have got %d templates, or new ones later", len(accepts), len(first))
	}
	for _, escaping := range []string{"dots", "values"} {
		scrapeWith(t, h, "/metrics", "text/plain;escaping="+escaping, "")
	}
	if len(h.templates) != maxTemplates || slices.Contains(h.templates, first[0]) {
		t.Errorf("%d templates are kept, or the oldest one is", len(h.templates))
	}
}

func TestAScrapeWithoutAnySeriesFailsUncompressed(t *testing.T) {
	r, desc := newRegistry(), newDesc("d", "D.")
	r.MustRegister(prometheus.CollectorFunc(func(to chan<- prometheus.Metric) {
		to <- prometheus.NewInvalidMetric(desc, errors.New("broken"))
	}))
	if got := scrapeWith(t, withGzip(&scrapeHandler{registry: r}), "/metrics", "", "gzip"); got.Code != 500 || got.Encoding != "" {
		t.Errorf("got %+v", got)
	}
}

func TestOneScrapeTooManyIsRefused(t *testing.T) {
	began, release := make(chan struct{}), make(chan struct{})
	h := &scrapeHandler{registry: newRegistry()}
	h.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "a", Help: "A."}, func() float64 {
		select {
		case began <- struct{}{}:
			<-release
		case <-release:
		}
		return 1
	}))
	var scrapes sync.WaitGroup
	for range maxScrapes {
		scrapes.Go(func() { scrapeWith(t, h, "/metrics", "", "") })
		<-began
	}
	refused := scrapeWith(t, h, "/metrics", "", "")
	close(release)
	scrapes.Wait()
	if later := scrapeWith(t, h, "/metrics", "", ""); refused.Code != http.StatusServiceUnavailable || later.Code != http.StatusOK {
		t.Errorf("got %d, and later %d", refused.Code, later.Code)
	}
}
