package accesscontrol_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// serveAlice passes a GET of alice's to a shared listener with the access.
func serveAlice(ctx context.Context, o proxy.Options, access *accesscontrol.Access, target string) {
	o.Name, o.Registry, o.Shared = "shared", &accesscontrol.Registry{}, &accesscontrol.SharedOptions{
		Access: new(atomic.Pointer[accesscontrol.Access]), Cluster: "test", Hosts: []string{"localhost"},
		Peer: func(*http.Request) *identify.Peer { return &identify.Peer{Loopback: true} },
	}
	o.Shared.Access.Store(access)
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+target, nil)
	r.Header.Set("Authorization", "Bearer "+gateToken)
	proxy.NewHandler(o).ServeHTTP(httptest.NewRecorder(), r)
}

// panickingGroups panics when a watch asks whether it can be resumed.
type panickingGroups struct{ forward.Groups }

func (panickingGroups) Own(_, _ string) bool { panic("a bug") }

func TestAPanicBeforeAWatchIsSentFreesItsClientsLimit(t *testing.T) {
	var recorder noted
	access := accessFor(t, &withheld{}, func(_ *accesscontrol.Access, g *accesscontrol.Grant) {
		testdaemon.Configure(g.Cluster, func(s *forward.Settings) { s.Streams.Resume = true })
		g.Cluster.Groups = panickingGroups{}
	})
	defer func() {
		if got := recover(); got != "a bug" {
			t.Errorf("recovered %v, want the planted panic", got)
		}
		if usage := access.Clients["alice"].Limiter.Usage(); usage != (limit.Usage{}) {
			t.Errorf("the client still has %+v open", usage)
		}
		if len(recorder.records) != 0 {
			t.Errorf("the end of a request that has not begun is recorded: %+v", recorder.records)
		}
	}()
	serveAlice(t.Context(), proxy.Options{Observer: &recorder}, access, testdaemon.AllPods+"?watch=true")
}

// hookedTracer makes spans that call onEnd.
type hookedTracer struct {
	noop.Tracer
	onEnd func()
}

type hookedSpan struct {
	noop.Span
	onEnd func()
}

func (h hookedTracer) Start(ctx context.Context, _ string, _ ...trace.SpanStartOption) (context.Context, trace.Span) {
	return ctx, hookedSpan{onEnd: h.onEnd}
}

func (s hookedSpan) End(...trace.SpanEndOption) { s.onEnd() }

// The audit event, the span and the record of a request are written one after the other, and a
// slow disk can come between them.
func TestAClientThatLeavesAfterItsAnswerIsNoCloseReason(t *testing.T) {
	var recorder noted
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	o := proxy.Options{Observer: &recorder, Tracing: &proxy.Tracing{Tracer: hookedTracer{onEnd: leave}}}
	serveAlice(ctx, o, accessFor(t, &withheld{}, nil), "/version")
	if ctx.Err() == nil {
		t.Fatal("the client has not left")
	}
	if got := recorder.records; len(got) != 1 || got[0].Code != http.StatusServiceUnavailable || got[0].ClosedBy != "" {
		t.Errorf("recorded %+v, want one 503 without a close reason", got)
	}
}
