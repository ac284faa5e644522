//go:build slow

package process

import (
	"net"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/cli/internal/command"
)

func TestSecondSignalDoesNotWaitForTheCollector(t *testing.T) {
	away, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer away.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://"+away.Addr().String())
	t.Setenv("OTEL_EXPORTER_OTLP_TIMEOUT", "60000") // so that only the end gives up
	core, logs := observer.New(zap.WarnLevel)
	on := NewTraces(zap.New(core))
	gaveUp := func() bool { return logs.FilterMessage("the last spans were not sent").Len() > 0 }
	_, span := on.ForRequests().Tracer.Start(t.Context(), "s")
	span.End()
	begun, told := time.Now(), command.InterruptedError{Signal: syscall.SIGTERM}
	if err := on.End(told); err != error(told) {
		t.Errorf("error %v, want the signal", err)
	}
	if gaveUp() {
		t.Error("the end has waited for the collector")
	}
	if err := on.End(nil); err != nil { // which the collector keeps waiting
		t.Errorf("error %v, want none: the program has not failed", err)
	}
	if took := time.Since(begun); took < flushTimeout || !gaveUp() {
		t.Errorf("ended after %v with the log %v, want it to give up after %v", took, logs.All(), flushTimeout)
	}
}
