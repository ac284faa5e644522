package cli

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/cli/internal/tracing"
	"github.com/kuberelay/kuberelay/proxy"
)

// flushTimeout bounds how long the shutdown waits for the collector.
const flushTimeout = 2 * time.Second

// traces exports OpenTelemetry traces if the environment asks for them. The zero value
// exports none.
type traces struct {
	log *zap.Logger
	on  *tracing.Tracing // nil: off
}

// newTraces disables tracing if the environment asks for something unsupported: the
// variables may be meant for other programs.
func newTraces(log *zap.Logger) traces {
	on, err := tracing.New(tracing.Options{Version: version(), Log: log.Named("tracing")})
	if err != nil {
		log.Warn("tracing is disabled", zap.Error(err))
	}
	return traces{log, on}
}

// forRequests returns the tracer for requests, or nil if tracing is disabled.
func (t traces) forRequests() *proxy.Tracing {
	if t.on == nil {
		return nil
	}
	return &proxy.Tracing{Tracer: t.on.Tracer(), Propagator: t.on.Propagator()}
}

// end sends the queued spans, unless a second signal has interrupted the shutdown. It
// returns err.
func (t traces) end(err error) error {
	if _, forced := errors.AsType[interrupted](err); forced || t.on == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	if lost := t.on.Stop(ctx); lost != nil {
		t.log.Warn("the last spans were not sent", zap.Error(lost))
	}
	return err
}
