package h2server

import (
	"context"
	"errors"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
)

func TestTheHandlersContextEndsWithItsStreamOrWithTheHandler(t *testing.T) {
	type key struct{}
	reset := errors.New("reset")
	for name, tc := range map[string]struct {
		end  func(*requestContext, context.CancelCauseFunc)
		want error
	}{
		"the stream":  {func(_ *requestContext, cancel context.CancelCauseFunc) { cancel(reset) }, reset},
		"the handler": {func(c *requestContext, _ context.CancelCauseFunc) { c.end() }, context.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				stream, cancel := context.WithCancelCause(context.WithValue(t.Context(), key{}, "value"))
				defer cancel(nil)
				var c requestContext
				ctx := c.begin(stream)
				if ctx.Err() != nil || ctx.Value(key{}) != "value" {
					t.Errorf("at first: error %v, value %v", ctx.Err(), ctx.Value(key{}))
				}
				tc.end(&c, cancel)
				if synctest.Wait(); !errors.Is(context.Cause(ctx), tc.want) {
					t.Errorf("cause %v, want %v", context.Cause(ctx), tc.want)
				}
			})
		})
	}
}

func TestAReadOrWriteShowsAtOnceThatTheStreamHasEnded(t *testing.T) {
	for name, use := range map[string]func(*responseWriter){
		"read":  func(a *responseWriter) { io.ReadAll(newBody(strings.NewReader(""), &a.context)) },
		"write": func(a *responseWriter) { a.Write(nil) },
		"flush": func(a *responseWriter) { a.FlushError() },
	} {
		stream, cancel := context.WithCancel(t.Context())
		a := &responseWriter{ResponseWriter: httptest.NewRecorder()}
		ctx := a.context.begin(stream)
		a.context.stop() // as if the goroutine that follows the stream were late
		cancel()
		if use(a); ctx.Err() == nil {
			t.Errorf("the context goes on after a %s", name)
		}
	}
}
