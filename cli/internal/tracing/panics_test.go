package tracing

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestAPanicLosesOneBatch(t *testing.T) {
	c := newCollector(t, (*httptest.Server).Start)
	on, logs := begin(t, c.URL, map[string]string{"OTEL_BSP_SCHEDULE_DELAY": "1"})
	send := func() {
		_, span := on.Tracer().Start(t.Context(), "s")
		span.End()
	}
	planted := plant.At(t, "trace upload")
	send()
	planted.Await()
	await(t, "line about the loss", func() bool { return logs.FilterMessageSnippet("traces are lost").Len() == 1 })
	send()
	await(t, "the next batch", func() bool { _, spans := c.count(); return spans == 1 })
}

// An upload in flight ends with the tracing, even if the func that ends it
// panics.
func TestStopEndsInTimeDespiteAPanic(t *testing.T) {
	asked, release := make(chan struct{}, 1), make(chan struct{})
	silent := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		asked <- struct{}{}
		<-release
	}))
	t.Cleanup(silent.Close)
	t.Cleanup(func() { close(release) })
	on, _ := begin(t, silent.URL, map[string]string{"OTEL_BSP_SCHEDULE_DELAY": "1"})
	_, span := on.Tracer().Start(t.Context(), "s")
	span.End()
	<-asked
	planted := plant.At(t, "trace upload end")
	_ = stop(t, on, 10*time.Millisecond) // its error is that the batch is lost
	planted.Await()
}
