package admin

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

// maxScrapes bounds how many /metrics responses are produced at once.
const maxScrapes = 4

// maxTemplates is for how many formats the text is kept. Prometheus and another agent may ask for different ones.
const maxTemplates = 4

// scrapeHandler serves /metrics without compression. Each scrape runs all collectors.
type scrapeHandler struct {
	registry *Registry
	errorLog promhttp.Logger
	running  atomic.Int32

	mu        sync.Mutex
	templates []*textTemplate // one for each format, the oldest first; guarded by mu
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

	if t := h.template(format); wantsAllAsText && t != nil {
		if values, same := t.read(metrics); same {
			serveTemplate(w, t, values)
			return
		}
	}
	g, err := checkAndSort(metrics)
	if wantsAllAsText && err == nil {
		if t, values := newTextTemplate(g, format); t != nil {
			h.keep(t)
			serveTemplate(w, t, values)
			return
		}
	}
	promhttp.HandlerFor(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return g.families, err }), promhttp.HandlerOpts{
		ErrorLog: h.errorLog, ErrorHandling: promhttp.ContinueOnError, AcceptedFormats: scrapeFormats, DisableCompression: true,
	}).ServeHTTP(w, r)
}

// template returns the latest template for a format, or nil.
func (h *scrapeHandler) template(format expfmt.Format) *textTemplate {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range h.templates {
		if t.format == format {
			return t
		}
	}
	return nil
}

func (h *scrapeHandler) keep(t *textTemplate) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.templates = append(slices.DeleteFunc(h.templates, func(old *textTemplate) bool { return old.format == t.format }), t)
	h.templates = slices.Delete(h.templates, 0, max(0, len(h.templates)-maxTemplates))
}

func serveTemplate(w http.ResponseWriter, t *textTemplate, values []float64) {
	w.Header().Add("Vary", "Accept")
	w.Header().Set("Content-Type", string(t.format))
	t.fill(w, values)
}
