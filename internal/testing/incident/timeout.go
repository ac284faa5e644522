package incident

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// RequestTimeout returns the ?timeout= of a request, or false if an API server would apply none, as to a watch.
//
// Source: k8s.io/apiserver, pkg/endpoints/filters/request_deadline.go.
func RequestTimeout(r *http.Request) (time.Duration, bool) {
	query := r.URL.Query()
	timeout, err := time.ParseDuration(query.Get("timeout"))
	longRunning := query.Has("watch") || query.Has("follow") || r.Header.Get("Upgrade") != ""
	return timeout, err == nil && timeout > 0 && !longRunning
}

// TimedOut is the response of an API server whose handler has outlasted the request's timeout.
var TimedOut http.Handler = status(504, 0, "Timeout: request did not complete within the allotted timeout")

// withTimeout ends a handler's wait at the request's timeout, as an API server's timeout filter does.
func withTimeout(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		timeout, ok := RequestTimeout(r)
		if !ok {
			h.ServeHTTP(w, r)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		h.ServeHTTP(w, r.WithContext(ctx))
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			TimedOut.ServeHTTP(w, r)
		}
	})
}

// Queue is a [Fault.Wrap] for a queue of API Priority and Fairness, in which each request would wait for d. As since
// Kubernetes 1.29, a request gets 429 after a quarter of its timeout, which is a minute by default.
func Queue(d time.Duration) func(http.Handler) http.Handler {
	return func(working http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			timeout, ok := RequestTimeout(r)
			if !ok {
				timeout = time.Minute
			}
			if limit := timeout / 4; d >= limit {
				Delay(limit)(http.HandlerFunc(throttleFlow)).ServeHTTP(w, r)
				return
			}
			Delay(d)(working).ServeHTTP(w, r)
		})
	}
}
