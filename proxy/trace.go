package proxy

import (
	"maps"
	"net/http"
	"strconv"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Tracing creates a span for each admitted request, with a child span for each attempt. Spans
// contain no query, header or object name, and only those parts of a path that the cluster's
// discovery knows.
type Tracing struct {
	// Tracer makes the spans. Required.
	Tracer trace.Tracer
	// Propagator reads a request's trace context, and replaces it with the attempt's. If Propagator
	// is nil, the client's header fields pass unchanged.
	Propagator propagation.TextMapPropagator
}

// spans has the spans of one request.
type spans struct {
	*Tracing
	r       *accesscontrol.Request
	request trace.Span
	attempt trace.Span // the span of the current attempt, if any
}

// The attributes follow OpenTelemetry's semantic conventions for HTTP and Kubernetes where
// possible. url.path and url.full are omitted, because they contain the names of objects.
const (
	keyMethod        = attribute.Key("http.request.method")
	keyStatus        = attribute.Key("http.response.status_code")
	keyResend        = attribute.Key("http.request.resend_count")
	keyBytes         = attribute.Key("http.response.body.size")
	keyScheme        = attribute.Key("url.scheme")
	keyProtocol      = attribute.Key("network.protocol.version")
	keyServerAddress = attribute.Key("server.address")
	keyServerPort    = attribute.Key("server.port")
	keyErrorType     = attribute.Key("error.type")
	keyNamespace     = attribute.Key("k8s.namespace.name")

	keyListener    = attribute.Key("kuberelay.listener")
	keyCluster     = attribute.Key("kuberelay.cluster")
	keyClient      = attribute.Key("kuberelay.client")
	keyVerb        = attribute.Key("kuberelay.verb")
	keyGroup       = attribute.Key("kuberelay.group")
	keyResource    = attribute.Key("kuberelay.resource")
	keySubresource = attribute.Key("kuberelay.subresource")
	keyAuditID     = attribute.Key("kuberelay.audit_id")
	keyUpstream    = attribute.Key("kuberelay.upstream")
	keyOutcome     = attribute.Key("kuberelay.outcome")
	keyAttempts    = attribute.Key("kuberelay.attempts")
	keyCloseReason = attribute.Key("kuberelay.close_reason")
)

// eventHeaders is the span event for the arrival of an attempt's response headers.
const eventHeaders = "response headers"

// maxText is the maximum length of a client's text in a span.
const maxText = 63

// maxTracestate is the longest tracestate of a client that is passed on.
//
// Source: W3C Trace Context, section 3.3.1.5.
const maxTracestate = 512

// begin begins the span of the request.
func (t *Tracing) begin(listener string, r *accesscontrol.Request) *spans {
	ctx := r.HTTP.Context()
	if t.Propagator != nil {
		ctx = t.Propagator.Extract(ctx, traceFields(r.HTTP.Header))
	}
	scheme := "http"
	if r.HTTP.TLS != nil {
		scheme = "https"
	}
	attrs := append(make([]attribute.KeyValue, 0, 16),
		keyMethod.String(knownMethod(r.HTTP.Method)), keyScheme.String(scheme),
		keyProtocol.String(strings.TrimPrefix(r.HTTP.Proto, "HTTP/")),
		keyListener.String(listener), keyCluster.String(r.Cluster.Name),
	)
	if len(r.AuditID) <= maxText { // a single listener's client may have chosen it
		attrs = append(attrs, keyAuditID.String(r.AuditID))
	}
	if r.Caller != nil {
		attrs = append(attrs, keyClient.String(r.Caller.Client.Name))
	}
	attrs = appendTargetAttributes(r, attrs)
	_, request := t.Tracer.Start(ctx, spanName(r), trace.WithSpanKind(trace.SpanKindServer),
		trace.WithTimestamp(r.Start), trace.WithAttributes(attrs...))
	return &spans{Tracing: t, r: r, request: request}
}

// appendTargetAttributes appends the request's verb, group, resource, subresource and namespace.
func appendTargetAttributes(r *accesscontrol.Request, attrs []attribute.KeyValue) []attribute.KeyValue {
	if !r.Target.IsResource {
		return attrs
	}
	group, resource := r.Cluster.Groups.Lookup(r.Target.Group, r.Target.Resource)
	attrs = append(attrs, keyVerb.String(r.Target.Verb), keyGroup.String(group), keyResource.String(resource))
	if name := r.Target.Subresource; plainName(name) {
		attrs = append(attrs, keySubresource.String(name))
	}
	if name := r.Target.Namespace; plainName(name) {
		attrs = append(attrs, keyNamespace.String(name))
	}
	return attrs
}

// spanName returns the name of a request's spans. It has only a few possible values, whatever
// clients send.
func spanName(r *accesscontrol.Request) string {
	method := knownMethod(r.HTTP.Method)
	if method == otherMethod {
		method = "HTTP"
	}
	if !r.Target.IsResource {
		return method
	}
	_, resource := r.Cluster.Groups.Lookup(r.Target.Group, r.Target.Resource)
	return method + " " + resource
}

// Attempt begins the span of an attempt, and makes it the parent of the API server's spans.
func (s *spans) Attempt(u *upstream.Upstream, h http.Header) http.Header {
	r := s.r
	ctx := trace.ContextWithSpan(r.HTTP.Context(), s.request)
	attrs := appendUpstreamAttributes(u, append(make([]attribute.KeyValue, 0, 12),
		keyMethod.String(knownMethod(r.HTTP.Method)), keyScheme.String(u.URL.Scheme), keyCluster.String(r.Cluster.Name),
	))
	if r.Result.Attempts > 1 {
		attrs = append(attrs, keyResend.Int(r.Result.Attempts-1))
	}
	ctx, s.attempt = s.Tracer.Start(ctx, spanName(r),
		trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(attrs...))
	if s.Propagator == nil {
		return h
	}
	// Copy the header, because an abandoned attempt may still read the original.
	header := maps.Clone(h)
	for _, name := range s.Propagator.Fields() {
		delete(header, http.CanonicalHeaderKey(name)) // the client's trace context may be invalid
	}
	s.Propagator.Inject(ctx, propagation.HeaderCarrier(header))
	return header
}

// appendUpstreamAttributes appends the upstream's address, ID and port.
func appendUpstreamAttributes(u *upstream.Upstream, attrs []attribute.KeyValue) []attribute.KeyValue {
	attrs = append(attrs, keyServerAddress.String(u.URL.Hostname()), keyUpstream.String(u.ID))
	if port, err := strconv.Atoi(u.URL.Port()); err == nil {
		attrs = append(attrs, keyServerPort.Int(port))
	}
	return attrs
}

// Outcome notes how an attempt went.
func (s *spans) Outcome(u *upstream.Upstream, outcome string, failed bool, resp *http.Response) {
	span := s.attempt
	if !span.IsRecording() {
		return
	}
	span.SetAttributes(append(appendUpstreamAttributes(u, nil), keyOutcome.String(outcome))...)
	if resp != nil {
		span.AddEvent(eventHeaders)
		span.SetAttributes(keyStatus.Int(resp.StatusCode), keyProtocol.String(strings.TrimPrefix(resp.Proto, "HTTP/")))
	}
	switch {
	case failed && resp != nil:
		failSpan(span, strconv.Itoa(resp.StatusCode))
	case failed:
		failSpan(span, outcome)
	}
}

// Left ends the span of the attempt.
func (s *spans) Left() {
	if s.attempt != nil { // nil if the request was refused before it was sent
		s.attempt.End()
		s.attempt = nil
	}
}

// end ends the span of the request.
func (s *spans) end() {
	if s.request.IsRecording() {
		recordResult(s.request, &s.r.Result, s.r.ClosedBy)
	}
	s.request.End()
}

func recordResult(span trace.Span, r *forward.Result, reason flight.CloseReason) {
	span.SetAttributes(keyAttempts.Int(r.Attempts), keyBytes.Int64(r.Bytes))
	if r.Upstream != "" {
		span.SetAttributes(keyUpstream.String(r.Upstream))
	}
	if r.Code != 0 {
		span.SetAttributes(keyStatus.Int(r.Code))
	}
	if reason != "" {
		span.SetAttributes(keyCloseReason.String(string(reason)))
	}
	switch broken := r.Err() != nil && (reason == flight.CloseUpstream || reason == flight.CloseDown); {
	case r.Code >= http.StatusInternalServerError:
		failSpan(span, strconv.Itoa(r.Code))
	case broken:
		failSpan(span, string(reason))
	}
}

// failSpan marks a span as failed. The reason is one of a few fixed values, because an error's text
// may contain someone's name or address.
func failSpan(span trace.Span, reason string) {
	span.SetStatus(codes.Error, "")
	span.SetAttributes(keyErrorType.String(reason))
}

// traceFields presents a request's header to propagators. If there are two traceparent fields, both
// are ignored. Several tracestate fields are joined.
type traceFields http.Header

// Get implements [propagation.TextMapCarrier].
func (f traceFields) Get(key string) string {
	values := http.Header(f).Values(key)
	joined := strings.Join(values, ",")
	switch {
	case strings.EqualFold(key, "traceparent") && len(values) > 1,
		strings.EqualFold(key, "tracestate") && len(joined) > maxTracestate:
		return ""
	}
	return joined
}

// Set implements [propagation.TextMapCarrier].
func (f traceFields) Set(key, value string) { http.Header(f).Set(key, value) }

// Keys implements [propagation.TextMapCarrier].
func (f traceFields) Keys() []string {
	keys := make([]string, 0, len(f))
	for key := range f {
		keys = append(keys, key)
	}
	return keys
}

// otherMethod stands for all methods that HTTP does not define.
const otherMethod = "_OTHER"

func knownMethod(method string) string {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut,
		http.MethodPatch, http.MethodDelete, http.MethodOptions:
		return method
	}
	return otherMethod
}

// plainName reports whether text can be the name of a namespace or a subresource (an RFC 1123
// label). No other text from a client's path gets into a span.
func plainName(text string) bool {
	if text == "" || len(text) > maxText {
		return false
	}
	return strings.IndexFunc(text, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-'
	}) < 0
}

// tracedObserver adds the spans of a listener's requests to another observer.
type tracedObserver struct {
	accesscontrol.Observer
	tracing  *Tracing
	listener string
}

func (o tracedObserver) Begin(r *accesscontrol.Request) {
	o.Observer.Begin(r)
	r.Tracer = o.tracing.begin(o.listener, r)
}

func (o tracedObserver) End(r *accesscontrol.Request) {
	if s, ok := r.Tracer.(*spans); ok {
		s.end()
	}
	o.Observer.End(r)
}
