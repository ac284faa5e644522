package admin

import (
	"fmt"
	"net/http"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

// maxScrapes bounds how many /metrics responses are produced at once.
const maxScrapes = 4

// scrapeHandler serves /metrics without compression. Each scrape runs all collectors.
type scrapeHandler struct {
	registry *Registry
	errorLog promhttp.Logger
	running  atomic.Int32
	template atomic.Pointer[textTemplate] // of the latest scrape in a text format, or nil
}

var scrapeFormats = expfmt.DefaultOpenMetricsAcceptedFormats()

func (h *scrapeHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer h.running.Add(-1)
	if h.running.Add(1) > maxScrapes {
		http.Error(w, fmt.Sprintf("Limit of concurrent requests reached (%d), try again later.", maxScrapes), http.StatusServiceUnavailable)
		return
	}
	metrics := h.registry.collect()
	format := expfmt.NegotiateAccept(r.Header, scrapeFormats...)
	isText := format.FormatType() == expfmt.TypeTextPlain || format.FormatType() == expfmt.TypeOpenMetrics
	wantsAllAsText := isText && r.URL.RawQuery == "" // a query can select series

	if t := h.template.Load(); wantsAllAsText && t != nil && t.format == format {
		if values, same := t.read(metrics); same {
			serveTemplate(w, t, values)
			return
		}
	}
	g, err := checkAndSort(metrics)
	if wantsAllAsText && err == nil {
		if t, values := newTextTemplate(g, format); t != nil {
			h.template.Store(t)
			serveTemplate(w, t, values)
			return
		}
	}
	promhttp.HandlerFor(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return g.families, err }), promhttp.HandlerOpts{
		ErrorLog: h.errorLog, ErrorHandling: promhttp.ContinueOnError, AcceptedFormats: scrapeFormats, DisableCompression: true,
	}).ServeHTTP(w, r)
}

func serveTemplate(w http.ResponseWriter, t *textTemplate, values []float64) {
	w.Header().Add("Vary", "Accept")
	w.Header().Set("Content-Type", string(t.format))
	t.fill(w, values)
}
