// Package observe turns what happens in a daemon into records: requests into metrics and lines of
// the access log, and the operators' commands into audit events.
package observe

import (
	"net/http"
	"net/url"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
	"github.com/kuberelay/kuberelay/internal/status/latest"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// maxCauses bounds the different causes that are logged within a throttle's interval: clients
// can cause any number.
const maxCauses = 16

// Requests records the requests of one listener. It is safe for concurrent use.
type Requests struct {
	metrics  *admin.Metrics
	latest   *latest.Requests
	listener string
	access   *zap.Logger // nil: off
	log      *zap.Logger
	causes   logthrottle.Throttle // log lines about failures to authenticate clients
}

// NewRequests returns the recorder of a listener. With accessLog, it logs a line for each request.
func NewRequests(listener string, metrics *admin.Metrics, requests *latest.Requests, log *zap.Logger, accessLog bool) *Requests {
	r := &Requests{metrics: metrics, latest: requests, listener: listener, log: log, causes: logthrottle.Throttle{Max: maxCauses}}
	if accessLog {
		r.access = log.Named("access")
	}
	return r
}

// Begin implements [accesscontrol.Observer].
func (r *Requests) Begin(req *accesscontrol.Request) {
	r.gauge(req.Cluster.Name, req.StreamKind()).Inc()
}

// End implements [accesscontrol.Observer].
func (r *Requests) End(req *accesscontrol.Request) {
	kind := req.StreamKind()
	r.gauge(req.Cluster.Name, kind).Dec()
	outcome := outcomeOf(req)
	r.metrics.Outcome(req.Cluster.Name, outcome)
	r.recordLatest(req, outcome)
	code := req.Result.Code
	if code == 0 {
		code = accesscontrol.StatusClientClosed
	}
	client := ""
	if req.Caller != nil {
		client = req.Caller.Identity.Client // not the person: series are limited
		r.count(req)
	}
	labels := admin.RequestLabels{Listener: r.listener, Cluster: req.Cluster.Name, Client: client, Verb: req.Target.Verb, Code: code}
	if req.Target.IsResource {
		labels.Group, labels.Resource = req.Cluster.Groups.Lookup(req.Target.Group, req.Target.Resource)
	}
	m := r.metrics.Request(labels)
	if kind == "" {
		m.Observe(req.Duration)
	} else {
		m.Count()
	}
	if r.access != nil {
		r.logRequest(req, code)
	}
}

// logRequest writes a line of the access log. The path has no query, which may hold secrets.
func (r *Requests) logRequest(req *accesscontrol.Request, code int) {
	fields := []zap.Field{
		zap.String("listener", r.listener),
		zap.String("method", req.HTTP.Method),
		zap.String("path", req.Path),
		zap.Int("code", code),
		zap.Duration("duration", req.Duration),
		zap.Int64("bytes", req.Result.Bytes),
		zap.String("verb", req.Target.Verb),
		zap.String("cluster", req.Cluster.Name),
		zap.String("upstream", req.Result.Upstream),
		zap.Int("attempts", req.Result.Attempts),
		zap.String("peer", req.HTTP.RemoteAddr),
		zap.String("user-agent", req.HTTP.UserAgent()),
		zap.String("audit-id", req.AuditID),
	}
	if req.Caller != nil {
		fields = append(fields,
			zap.String("client", req.Caller.Client.Name), zap.String("credential", req.Caller.Grant.Credential))
	}
	if req.Result.SharedWatch != "" {
		fields = append(fields, zap.String("shared-watch", req.Result.SharedWatch))
	}
	if len(req.Result.Former) > 0 {
		fields = append(fields, zap.Strings("resumed-from", req.Result.Former))
	}
	if req.Caller != nil && req.ClosedBy != "" {
		fields = append(fields, zap.String("close-reason", string(req.ClosedBy)))
	}
	if err := req.Result.Err(); err != nil {
		fields = append(fields, zap.NamedError("cause", err))
	}
	r.access.Info("request", fields...)
}

// cuts maps close reasons to the label of streams_cut_total.
var cuts = map[flight.CloseReason]string{
	flight.CloseRevoked: admin.CutRevoked, flight.CloseExpired: admin.CutExpired, flight.CloseGrant: admin.CutExpired,
	flight.CloseRemoved: admin.CutReload, flight.CloseReload: admin.CutReload, flight.CloseHostRemoved: admin.CutReload,
	flight.ClosePolicy: admin.CutPolicy, flight.CloseNamespaces: admin.CutPolicy, flight.CloseCredential: admin.CutCredential,
	flight.CloseDrain: admin.CutDrain, flight.CloseShutdown: admin.CutShutdown, flight.CloseLimit: admin.CutLimit,
	flight.CloseRecording: admin.CutRecording, flight.CloseOperator: admin.CutOperator,
}

// count counts requests that kuberelay ended, and requests that it refused after admitting them.
func (r *Requests) count(req *accesscontrol.Request) {
	if reason, cut := cuts[req.ClosedBy]; cut {
		r.metrics.StreamCut(reason)
	}
	switch req.Result.Failure.Refused {
	case forward.RefusedNot:
	case forward.RefusedCredential:
		r.metrics.Denied(admin.DeniedCredential)
		if req.Caller.Grant.Unshared {
			r.metrics.UnsharedCredentialFailure(req.Cluster.Name, req.Caller.Identity.Client)
		}
	case forward.RefusedPolicy:
		r.metrics.Denied(admin.DeniedForbidden)
	case forward.RefusedAudit:
		r.metrics.Denied(admin.DeniedAudit)
	case forward.RefusedRecording:
		r.metrics.Denied(admin.DeniedRecording)
	}
}

// gauge returns the in-flight gauge for a request. Streams and short requests have separate gauges.
func (r *Requests) gauge(cluster, kind string) admin.Gauge {
	if kind == "" {
		return r.metrics.InFlight(cluster)
	}
	return r.metrics.Stream(kind)
}

// Denied implements [accesscontrol.Observer].
func (r *Requests) Denied(req *http.Request, d accesscontrol.Denial) {
	r.metrics.Denied(d.Reason)
	r.metrics.Outcome(d.Cluster, outcomeOfDenial(d))
	if d.Reason == admin.DeniedLimit && d.Client != "" {
		client := revocable.Name(d.Client).Client() // metrics name no person
		r.metrics.Limited(client)
	}
	if d.Err != nil {
		if _, due := r.causes.Due(d.Err.Error(), time.Now()); due {
			r.log.Warn("cannot authenticate clients", zap.String("listener", r.listener), zap.Error(d.Err))
		}
	}
	if r.access == nil {
		return
	}
	r.access.Info("request refused",
		zap.String("listener", r.listener),
		zap.String("method", req.Method),
		zap.String("path", req.URL.Path),
		zap.Int("code", d.Code),
		zap.String("reason", d.Reason),
		zap.String("cause", d.Cause),
		zap.String("host", req.Host),
		zap.String("peer", req.RemoteAddr),
		zap.String("client", d.Client),
		zap.String("user-agent", req.UserAgent()),
	)
}

// Malformed records a request that could not be parsed.
func (r *Requests) Malformed(client string, code int, why string) {
	r.Denied(&http.Request{URL: &url.URL{}, RemoteAddr: client}, accesscontrol.Denial{
		Reason: admin.DeniedMalformed, Code: code, Cause: why,
	})
}
