package tracing

import (
	"context"
	"fmt"
	"sync"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"
)

// scope is the name under which spans are made.
const scope = "github.com/kuberelay/kuberelay"

// Options are the settings that do not come from the environment.
type Options struct {
	// Version is the program's version, for the attribute service.version.
	Version string
	// Log receives messages about the export of traces. May be nil.
	Log *zap.Logger
}

// Tracing creates spans and sends them.
type Tracing struct {
	provider  *sdk.TracerProvider
	upload    *uploader
	propagate bool
	version   string
	stop      sync.Once
}

// New returns the tracing that the environment configures, or nil if it is not
// enabled. An error names the invalid variable; tracing is then disabled. New
// contacts nothing. From then on, messages of the OpenTelemetry SDK go to Log,
// in the whole process.
func New(o Options) (*Tracing, error) {
	s, err := environment()
	if s == nil || err != nil {
		return nil, err
	}
	log := o.Log
	if log == nil {
		log = zap.NewNop()
	}
	upload, err := newUploader(s, log)
	if err != nil {
		return nil, err
	}
	exporter, err := otlptrace.New(upload.life, upload)
	if err != nil {
		upload.cancel()
		return nil, err
	}
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn("OpenTelemetry", zap.Error(err)) }))
	described, err := describe(upload.life, o.Version)
	if err != nil {
		log.Warn("part of OTEL_RESOURCE_ATTRIBUTES is invalid and ignored", zap.Error(err))
	}
	queue := sdk.NewBatchSpanProcessor(exporter, sdk.WithMaxQueueSize(s.queue),
		sdk.WithMaxExportBatchSize(s.batch), sdk.WithBatchTimeout(s.delay), sdk.WithExportTimeout(s.timeout))
	log.Info("tracing enabled", zap.String("collector", s.endpoint.Host))
	return &Tracing{
		provider: sdk.NewTracerProvider(sdk.WithSpanProcessor(queue), sdk.WithResource(described)),
		upload:   upload, propagate: s.propagate, version: o.Version,
	}, nil
}

// describe returns the attributes of the process. Those from the environment
// take precedence.
func describe(ctx context.Context, version string) (*resource.Resource, error) {
	return resource.New(ctx,
		resource.WithAttributes(attribute.String("service.name", "kuberelay"), attribute.String("service.version", version)),
		resource.WithTelemetrySDK(), resource.WithHost(), resource.WithFromEnv(),
	)
}

// Tracer creates the spans.
func (t *Tracing) Tracer() trace.Tracer {
	return t.provider.Tracer(scope, trace.WithInstrumentationVersion(t.version))
}

// Propagator carries the context of a trace from the client and to the API
// server (W3C Trace Context); nil if the environment disables that.
func (t *Tracing) Propagator() propagation.TextMapPropagator {
	if !t.propagate {
		return nil
	}
	return propagation.TraceContext{}
}

// Stop sends the queued spans, until ctx ends. An error means that some were
// not sent. After Stop, no goroutine of the tracing is left, and new spans are
// dropped.
func (t *Tracing) Stop(ctx context.Context) (err error) {
	t.stop.Do(func() {
		close(t.upload.stopping)
		if err = t.provider.Shutdown(ctx); err != nil {
			err = fmt.Errorf("the last traces were not sent: %w", err)
		}
		t.upload.cancel() // whatever is being sent fails at once
		<-t.upload.stopped
	})
	return err
}
