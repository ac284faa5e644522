package daemon

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/internal/daemon/decision"
	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// maxCauses bounds the different causes that are logged within a throttle's interval: clients
// can bring about any number.
const maxCauses = 16

// recorder turns what the data path reports of its requests into metrics and lines of the
// access log.
type recorder struct {
	metrics  *admin.Metrics
	listener string
	access   *zap.Logger // nil: off
	log      *zap.Logger
	causes   logthrottle.Throttle // log lines about clients that cannot be identified
}

// Begin implements proxy.Recorder.
func (r *recorder) Begin(cluster, kind string) {
	r.gauge(cluster, kind).Inc()
}

// End implements proxy.Recorder.
func (r *recorder) End(kind string, rec *proxy.Record) {
	r.gauge(rec.Cluster, kind).Dec()
	code := rec.Code
	if code == 0 {
		code = proxy.StatusClientClosed
	}
	client := ""
	if rec.Caller != nil {
		client = rec.Caller.Identity.Client // not the person: series are limited
		r.count(rec)
	}
	m := r.metrics.Request(admin.RequestLabels{
		Listener: rec.Listener, Cluster: rec.Cluster, Client: client, Verb: rec.Target.Verb,
		Group: rec.Group, Resource: rec.Resource, Code: code,
	})
	if kind == "" {
		m.Observe(rec.Duration)
	} else {
		m.Count()
	}
	if r.access == nil {
		return
	}
	fields := []zap.Field{
		zap.String("listener", rec.Listener),
		zap.String("method", rec.Method),
		zap.String("path", rec.Path),
		zap.Int("code", code),
		zap.Duration("duration", rec.Duration),
		zap.Int64("bytes", rec.Bytes),
		zap.String("verb", rec.Target.Verb),
		zap.String("cluster", rec.Cluster),
		zap.String("upstream", rec.Upstream),
		zap.Int("attempts", rec.Attempts),
		zap.String("peer", rec.Client),
		zap.String("user-agent", rec.UserAgent),
		zap.String("audit-id", rec.AuditID),
	}
	if rec.Caller != nil {
		fields = append(fields, zap.String("client", rec.Caller.Client.Name), zap.String("credential", rec.Caller.Grant.Credential))
	}
	if rec.SharedWatch != "" {
		fields = append(fields, zap.String("shared-watch", rec.SharedWatch))
	}
	if len(rec.Former) > 0 {
		fields = append(fields, zap.Strings("resumed-from", rec.Former))
	}
	if rec.CloseReason != "" {
		fields = append(fields, zap.String("close-reason", string(rec.CloseReason)))
	}
	if rec.Err != nil {
		fields = append(fields, zap.NamedError("cause", rec.Err))
	}
	r.access.Info("request", fields...)
}

// cuts maps close reasons to the label of streams_cut_total.
var cuts = map[flight.CloseReason]string{
	flight.CloseRevoked: admin.CutRevoked, flight.CloseExpired: admin.CutExpired, flight.CloseGrant: admin.CutExpired,
	flight.CloseRemoved: admin.CutReload, flight.CloseReload: admin.CutReload,
	flight.ClosePolicy: admin.CutPolicy, flight.CloseCredential: admin.CutCredential,
	flight.CloseDrain: admin.CutDrain, flight.CloseShutdown: admin.CutShutdown,
}

// count counts requests that kuberelay ended, and those that it refused after they had passed
// the gates.
func (r *recorder) count(rec *proxy.Record) {
	if reason, cut := cuts[rec.CloseReason]; cut {
		r.metrics.StreamCut(reason)
	}
	switch rec.Refused {
	case proxy.RefusedNot:
	case proxy.RefusedCredential:
		r.metrics.Denied(admin.DeniedCredential)
	case proxy.RefusedPolicy:
		r.metrics.Denied(admin.DeniedForbidden)
	case proxy.RefusedAudit:
		r.metrics.Denied(admin.DeniedAudit)
	}
}

// gauge counts what is in flight; streams apart from short requests.
func (r *recorder) gauge(cluster, kind string) admin.Gauge {
	if kind == "" {
		return r.metrics.InFlight(cluster)
	}
	return r.metrics.Stream(kind)
}

// Denied implements proxy.Recorder.
func (r *recorder) Denied(req *http.Request, d proxy.Denial) {
	r.metrics.Denied(d.Reason)
	if d.Err != nil {
		if _, due := r.causes.Due(d.Err.Error(), time.Now()); due {
			r.log.Warn("cannot identify clients", zap.String("listener", r.listener), zap.Error(d.Err))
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

// malformed records a request of which nothing is known but why it was refused.
func (r *recorder) malformed(client string, code int, why string) {
	r.Denied(&http.Request{URL: &url.URL{}, RemoteAddr: client}, proxy.Denial{Reason: admin.DeniedMalformed, Code: code, Cause: why})
}

// recordGrant writes an audit event about a grant on request that has begun or ended on this
// host, whoever has decided that. Requests for one and approvals have events of their own.
func recordGrant(log *audit.Log, s decision.Step) {
	if s.Name != decision.Granted && s.Name != decision.Ended {
		return
	}
	now := time.Now()
	_ = log.Write(&audit.Event{ // which counts and logs the error
		Stage: audit.StageResponseComplete, AuditID: uuid.NewString(), Verb: string(s.Name),
		User: audit.User{Username: "kuberelay"}, RequestReceived: now, Timestamp: now,
		Annotations: []audit.Annotation{
			{Key: "kuberelay/client", Value: s.Client}, {Key: "kuberelay/cluster", Value: s.Cluster},
			{Key: "kuberelay/grant", Value: s.Policy}, {Key: "kuberelay/grant-request", Value: s.ID},
			{Key: "kuberelay/grant-reason", Value: s.Reason}, {Key: "kuberelay/grant-until", Value: s.Until.UTC().Format(time.RFC3339)},
			{Key: "kuberelay/grant-approved-by", Value: strings.Join(s.ApprovedBy, ",")},
		},
	})
}

// recordOperation writes an audit event about what an operator did.
func recordOperation(log *audit.Log, o admin.Operated) {
	_ = log.Write(eventOfOperation(o, audit.StageResponseComplete)) // which counts and logs the error
}

// recordIntent writes an audit event about an operation that is about to give rights. An error
// refuses it, as it would a write to a cluster.
func recordIntent(log *audit.Log, o admin.Operated) error {
	if !log.Blocks() {
		return nil
	}
	return log.Write(eventOfOperation(o, audit.StageRequestReceived))
}

func eventOfOperation(o admin.Operated, stage audit.Stage) *audit.Event {
	e := audit.Event{
		Stage: stage, AuditID: o.ID, RequestURI: o.Path, Verb: o.Verb,
		User: audit.User{Username: "operator"}, UserAgent: o.UserAgent,
		Code: int32(o.Code), RequestReceived: o.Begun, Timestamp: time.Now(),
		Annotations: []audit.Annotation{{Key: "kuberelay/operation", Value: o.Name}},
	}
	if o.UIDKnown {
		e.User.UID = fmt.Sprint(o.UID)
	}
	if o.Err != nil {
		e.Message = o.Err.Error()
	}
	fields := zapcore.NewMapObjectEncoder()
	for _, f := range o.Fields {
		f.AddTo(fields)
	}
	for _, key := range slices.Sorted(maps.Keys(fields.Fields)) {
		e.Annotations = append(e.Annotations, audit.Annotation{Key: "kuberelay/operation-" + key, Value: fmt.Sprint(fields.Fields[key])})
	}
	return &e
}

// recordReload writes an audit event about a reload that a signal or the changed file
// caused.
func recordReload(log *audit.Log, file string, begun time.Time, changed []string, err error) {
	code := http.StatusOK
	if err != nil {
		code = http.StatusUnprocessableEntity
	}
	recordOperation(log, admin.Operated{
		ID: uuid.NewString(), Name: "reload", Verb: "reload", Path: file, Begun: begun,
		Fields: []zap.Field{zap.Strings("changed", changed)}, Code: code, Err: err,
	})
}

// recordLogChange writes the last event of an audit log that a reload replaces, so that
// whoever reads it knows where it goes on.
func recordLogChange(old *audit.Log, file string) {
	if file == "" {
		file = "none: the configuration no longer has one"
	}
	recordOperation(old, admin.Operated{
		ID: uuid.NewString(), Name: "audit-log", Verb: "reload", Begun: time.Now(),
		Fields: []zap.Field{zap.String("next", file)}, Code: http.StatusOK,
	})
}
