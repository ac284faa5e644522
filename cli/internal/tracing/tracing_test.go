package tracing

import (
	"compress/gzip"
	"context"
	"encoding/hex"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/otel/trace"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"

	"github.com/kuberelay/kuberelay/internal/testing/polling"
	"github.com/kuberelay/kuberelay/internal/testing/port"
)

// collector is an OTLP collector.
type collector struct {
	*httptest.Server
	answers chan int // status codes of the next answers; empty: 200

	mu       sync.Mutex
	requests []*http.Request      // guarded by mu
	spans    []*tracepb.Span      // guarded by mu
	resource []*commonpb.KeyValue // guarded by mu; of the last batch
}

func newCollector(t *testing.T, start func(*httptest.Server)) *collector {
	t.Helper()
	c := &collector{answers: make(chan int, 100)}
	c.Server = httptest.NewTestServer(t, c)
	start(c.Server)
	return c
}

func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body := io.Reader(r.Body)
	if r.Header.Get("Content-Encoding") == "gzip" {
		z, err := gzip.NewReader(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		body = z
	}
	b, err := io.ReadAll(body)
	var batch tracepb.TracesData
	if err == nil {
		err = proto.Unmarshal(b, &batch)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests = append(c.requests, r)
	select {
	case code := <-c.answers:
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(code)
		return
	default:
	}
	for _, from := range batch.ResourceSpans {
		c.resource = from.Resource.Attributes
		for _, scope := range from.ScopeSpans {
			c.spans = append(c.spans, scope.Spans...)
		}
	}
}

// named returns the span of a name.
func (c *collector) named(t *testing.T, name string) *tracepb.Span {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.spans {
		if s.Name == name {
			return s
		}
	}
	t.Fatalf("no span %q among %d", name, len(c.spans))
	return nil
}

func (c *collector) count() (requests, spans int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.requests), len(c.spans)
}

// begin starts tracing to an endpoint.
func begin(t *testing.T, endpoint string, env map[string]string) (*Tracing, *observer.ObservedLogs) {
	t.Helper()
	setenv(t, env)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint)
	core, logs := observer.New(zap.DebugLevel)
	on, err := New(Options{Version: "v0-test", Log: zap.New(core)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { on.Stop(context.Background()) })
	return on, logs
}

func stop(t *testing.T, on *Tracing, within time.Duration) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	return on.Stop(ctx)
}

func TestSpansReachTheCollector(t *testing.T) {
	c := newCollector(t, (*httptest.Server).Start)
	on, _ := begin(t, c.URL, map[string]string{
		"OTEL_SERVICE_NAME": "relay-x", "OTEL_RESOURCE_ATTRIBUTES": "deployment.environment=lab,service.name=no",
		"OTEL_EXPORTER_OTLP_HEADERS": "authorization=Bearer%20canary", "OTEL_EXPORTER_OTLP_COMPRESSION": "gzip",
	})
	ctx, parent := on.Tracer().Start(t.Context(), "parent", trace.WithSpanKind(trace.SpanKindServer))
	_, child := on.Tracer().Start(ctx, "child")
	child.End()
	parent.End()
	if err := stop(t, on, time.Minute); err != nil {
		t.Fatal(err)
	}
	above, below := c.named(t, "parent"), c.named(t, "child")
	if string(below.ParentSpanId) != string(above.SpanId) || string(below.TraceId) != string(above.TraceId) {
		t.Errorf("child of %x in %x, want %x in %x", below.ParentSpanId, below.TraceId, above.SpanId, above.TraceId)
	}
	if id := parent.SpanContext().TraceID().String(); hex.EncodeToString(above.TraceId) != id || above.Kind != tracepb.Span_SPAN_KIND_SERVER {
		t.Errorf("span %v, want the trace %s and a server's", above, id)
	}
	about := map[string]string{}
	for _, kv := range c.resource {
		about[kv.Key] = kv.Value.GetStringValue()
	}
	if about["service.name"] != "relay-x" || about["service.version"] != "v0-test" || about["deployment.environment"] != "lab" || about["host.name"] == "" {
		t.Errorf("resource %v", about)
	}
	r := c.requests[0]
	if r.URL.Path != "/v1/traces" || r.Header.Get("Authorization") != "Bearer canary" || r.Header.Get("Content-Type") != "application/x-protobuf" {
		t.Errorf("sent to %s with %v", r.URL, r.Header)
	}
}

func TestSamplerIsTheEnvironments(t *testing.T) {
	c := newCollector(t, (*httptest.Server).Start)
	on, _ := begin(t, c.URL, map[string]string{"OTEL_TRACES_SAMPLER": "always_off"})
	_, span := on.Tracer().Start(t.Context(), "s")
	span.End()
	if err := stop(t, on, time.Minute); err != nil {
		t.Fatal(err)
	}
	if requests, _ := c.count(); requests != 0 {
		t.Errorf("%d requests to the collector, want none", requests)
	}
}

func TestCollectorWithACertificateOfItsOwn(t *testing.T) {
	c := newCollector(t, (*httptest.Server).StartTLS)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	block := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate().Raw})
	if err := os.WriteFile(ca, block, 0o600); err != nil {
		t.Fatal(err)
	}
	on, _ := begin(t, c.URL, map[string]string{"OTEL_EXPORTER_OTLP_CERTIFICATE": ca})
	_, span := on.Tracer().Start(t.Context(), "s")
	span.End()
	if err := stop(t, on, time.Minute); err != nil {
		t.Fatal(err)
	}
	c.named(t, "s")
}

func TestBatchIsRepeatedWhenTheCollectorAsksForThat(t *testing.T) {
	c := newCollector(t, (*httptest.Server).Start)
	c.answers <- http.StatusServiceUnavailable
	on, logs := begin(t, c.URL, map[string]string{"OTEL_BSP_SCHEDULE_DELAY": "1"})
	_, span := on.Tracer().Start(t.Context(), "s")
	span.End()
	await(t, "the span", func() bool { _, spans := c.count(); return spans == 1 })
	if n := logs.FilterMessageSnippet("lost").Len(); n != 0 {
		t.Errorf("%d lines say that traces are lost, want none", n)
	}
}

// await looks until something holds.
var await = polling.Schedule{Interval: time.Millisecond, Timeout: 20 * time.Second}.UntilTrue

func TestLossIsLoggedOnceAndItsEndToo(t *testing.T) {
	c := newCollector(t, (*httptest.Server).Start)
	for range 3 {
		c.answers <- http.StatusFound // and not followed: there is no request to /elsewhere
	}
	on, logs := begin(t, c.URL, map[string]string{"OTEL_BSP_SCHEDULE_DELAY": "1"})
	for n := 1; n <= 4; n++ {
		_, span := on.Tracer().Start(t.Context(), "s")
		span.End()
		await(t, "request", func() bool { requests, _ := c.count(); return requests == n })
	}
	await(t, "line about the end", func() bool { return logs.FilterMessage("the collector accepts traces again").Len() == 1 })
	if n := logs.FilterMessageSnippet("traces are lost").Len(); n != 1 {
		t.Errorf("%d lines say that traces are lost, want one", n)
	}
}

func TestStopEndsInTime(t *testing.T) {
	refused := port.Reserve(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // takes connections and says nothing
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for _, tc := range []struct {
		name, endpoint string
		limit          time.Duration
		sent           bool // as far as Stop knows: the log has it
	}{
		{"a collector that refuses connections", "http://" + refused, time.Minute, true},
		{"a collector that does not answer", "http://" + silent.Addr().String(), 200 * time.Millisecond, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			// No upload ends by its own timeout: an error means that Stop has reached its limit.
			on, logs := begin(t, tc.endpoint, map[string]string{"OTEL_EXPORTER_OTLP_TIMEOUT": "120000"})
			for range 3 * defaultQueue { // more than there is room for
				_, span := on.Tracer().Start(t.Context(), "s")
				span.End()
			}
			if err := stop(t, on, tc.limit); (err == nil) != tc.sent {
				t.Errorf("error %v, want one: %v", err, !tc.sent)
			}
			if n := logs.FilterMessageSnippet("traces are lost").Len(); n != 1 {
				t.Errorf("%d lines say that traces are lost, want one", n)
			}
		})
	}
}

func TestTheEnvironmentSaysWhetherTheContextIsPassedOn(t *testing.T) {
	for propagators, want := range map[string]bool{"": true, "tracecontext": true, "none": false} {
		on, _ := begin(t, "http://127.0.0.1:1", map[string]string{"OTEL_PROPAGATORS": propagators})
		if got := on.Propagator() != nil; got != want {
			t.Errorf("OTEL_PROPAGATORS=%s: passed on: %t, want %t", propagators, got, want)
		}
	}
}
