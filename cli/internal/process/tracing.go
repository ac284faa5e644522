package process

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/tracing"
	"github.com/kuberelay/kuberelay/proxy"
)

// flushTimeout bounds how long the shutdown waits for the collector.
const flushTimeout = 2 * time.Second

// Traces exports OpenTelemetry traces if the environment asks for them. The zero value
// exports none.
type Traces struct {
	log *zap.Logger
	on  *tracing.Tracing // nil: off
}

// NewTraces disables tracing if the environment asks for something unsupported: the
// variables may be meant for other programs.
func NewTraces(log *zap.Logger) Traces {
	on, err := tracing.New(tracing.Options{Version: command.Version(), Log: log.Named("tracing")})
	if err != nil {
		log.Warn("tracing is disabled", zap.Error(err))
	}
	return Traces{log, on}
}

// ForRequests returns the tracer for requests, or nil if tracing is disabled.
func (t Traces) ForRequests() *proxy.Tracing {
	if t.on == nil {
		return nil
	}
	return &proxy.Tracing{Tracer: t.on.Tracer(), Propagator: t.on.Propagator()}
}

// End sends the queued spans, unless a second signal has interrupted the shutdown. It
// returns err.
func (t Traces) End(err error) error {
	if _, forced := errors.AsType[command.InterruptedError](err); forced || t.on == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	if lost := t.on.Stop(ctx); lost != nil {
		t.log.Warn("the last spans were not sent", zap.Error(lost))
	}
	return err
}
