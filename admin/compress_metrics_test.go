package admin

import (
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
)

func TestFastGzipChangesOnlyTheLevel(t *testing.T) {
	working := prometheus.NewRegistry()
	working.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "a", Help: "A gauge."}))
	failing := prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return nil, errors.New("broken") })
	type result struct {
		Code   int
		Header http.Header
		Body   string
	}
	scrape := func(h http.Handler, encodings []string) result {
		r, w := httptest.NewRequest(http.MethodGet, "/metrics", nil), httptest.NewRecorder()
		r.Header["Accept-Encoding"] = encodings
		h.ServeHTTP(w, r)
		var body io.Reader = w.Body
		if w.Header().Get("Content-Encoding") == "gzip" {
			var err error
			if body, err = gzip.NewReader(body); err != nil {
				t.Fatal(err)
			}
		}
		text, err := io.ReadAll(body)
		if err != nil {
			t.Fatal(err)
		}
		return result{w.Code, w.Header(), string(text)}
	}
	for _, gatherer := range []prometheus.Gatherer{working, failing, prometheus.NewRegistry()} {
		library := promhttp.HandlerFor(gatherer, promhttp.HandlerOpts{})
		for _, encodings := range [][]string{nil, {"gzip"}, {"gzip;q=0"}, {"gzip, identity"}, {"gzip", "identity"}, {"*"}} {
			if diff := cmp.Diff(scrape(library, encodings), scrape(withFastGzip(library), encodings)); diff != "" {
				t.Errorf("%q (-want +got):\n%s", encodings, diff)
			}
		}
	}
}
