package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"

	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// pages serves the read-only endpoints that the admin address and the control socket share.
type pages struct {
	options    Options
	errorLog   *log.Logger
	more       string                     // additional lines for the list of pages
	isOperator func(context.Context) bool // whether a request gets the whole status
}

func newPages(o Options, isOperator func(context.Context) bool) (*pages, error) {
	if o.Status == nil || o.Ready == nil || o.Registry == nil {
		return nil, errors.New("admin server: Status, Ready and Registry are required")
	}
	errorLog, err := zap.NewStdLogAt(o.Log, zap.WarnLevel)
	if err != nil {
		return nil, fmt.Errorf("admin server: %w", err)
	}
	return &pages{options: o, errorLog: errorLog, isOperator: isOperator}, nil
}

// handler serves the pages. The caller adds the checks of [guard].
func (s *pages) handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/metrics", withGzip(&scrapeHandler{registry: s.options.Registry, errorLog: s.errorLog}))
	mux.HandleFunc("/healthz", s.healthz)
	mux.HandleFunc("/readyz", s.readyz)
	if s.options.MetricsOnly {
		mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
			refuse(w, http.StatusNotFound, metav1.StatusReasonNotFound, "Path",
				"this address serves only /metrics, /healthz and /readyz: the status is at admin.address")
		})
		return readOnly(mux)
	}
	mux.HandleFunc("/api/v1/status", s.status)
	mux.HandleFunc("/{$}", s.index)
	mux.HandleFunc("/page/{file}", asset)
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		refuse(w, http.StatusNotFound, metav1.StatusReasonNotFound, "Path", "there is no such page: see / for a list")
	})
	return readOnly(mux)
}

func (s *pages) healthz(w http.ResponseWriter, _ *http.Request) {
	if err := s.options.checkStalled(); err != nil {
		text(w, http.StatusServiceUnavailable, "stalled: "+err.Error()+"\n")
		return
	}
	text(w, http.StatusOK, "ok\n")
}

func (o Options) checkStalled() error {
	if o.Moving == nil {
		return nil
	}
	return o.Moving()
}

func (s *pages) readyz(w http.ResponseWriter, r *http.Request) {
	err := s.options.ready(r.URL.Query()["cluster"])
	if missing, ok := errors.AsType[*NotFoundError](err); ok {
		text(w, http.StatusNotFound, missing.Error()+"\n")
		return
	}
	if err != nil {
		text(w, http.StatusServiceUnavailable, "not ready: "+err.Error()+"\n")
		return
	}
	text(w, http.StatusOK, "ok\n")
}

// ready checks the readiness of the host and the named clusters, or of all clusters if none is named.
func (o Options) ready(clusters []string) error {
	if len(clusters) == 0 || o.ClusterReady == nil {
		return o.Ready()
	}
	for _, name := range clusters {
		if err := o.ClusterReady(name); err != nil {
			return err
		}
	}
	return nil
}

func (s *pages) status(w http.ResponseWriter, r *http.Request) {
	status := s.options.Status().tidy()
	if redacted := status.redact(); redacted.Redacted && !s.isOperator(r.Context()) {
		status = redacted
	}
	body, err := json.MarshalIndent(status, "", "  ")
	if err != nil {
		refuse(w, http.StatusInternalServerError, metav1.StatusReasonInternalError, "Encode", "encode status: "+err.Error())
		return
	}
	w.Header().Set("Content-Type", "application/json")
	writeCompressed(w, r, append(body, '\n'))
}

// list lists the pages, for users of curl.
func (s *pages) list(w http.ResponseWriter) {
	text(w, http.StatusOK, "kuberelay "+s.options.Status().Version+`

/               this list; in a browser, the status page
/readyz         200 when a load balancer should send the clients of every cluster here;
                with ?cluster=NAME, other clusters do not count
/healthz        200, or 503 with the parts of the process that are stuck
/metrics        Prometheus metrics
/api/v1/status  what the status page shows, as JSON
`+s.more)
}

func text(w http.ResponseWriter, code int, body string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	_, _ = fmt.Fprint(w, body) // the client may be gone
}
