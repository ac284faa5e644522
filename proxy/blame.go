package proxy

import (
	"time"

	"github.com/kuberelay/kuberelay/proxy/target"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// ownDeadline is when the client's own ?timeout= has passed for an attempt; zero if there is
// none. The API server then answers 504 or, if its response has begun, breaks the connection.
type ownDeadline time.Time

// deadlineOf returns that of an attempt that was sent at a time. The API server ignores the
// parameter for long-running requests, and if it is 0.
//
// Source: k8s.io/apiserver, pkg/endpoints/filters/request_deadline.go and
// pkg/server/filters/timeout.go.
func deadlineOf(x *exchange, sent time.Time) ownDeadline {
	timeout := ownTimeout(x)
	if timeout <= 0 || x.longRunning {
		return ownDeadline{}
	}
	return ownDeadline(sent.Add(timeout))
}

// usualTimeout is the default of kube-apiserver's --request-timeout, which
// [h1.DefaultHeaderTimeout] allows for.
const usualTimeout = time.Minute

// longestTimeout keeps sums with a client's timeout from overflowing.
const longestTimeout = 24 * time.Hour

// ownTimeout returns the client's ?timeout=; 0 if there is none.
func ownTimeout(x *exchange) time.Duration {
	text, found := target.Query(x.r.URL.RawQuery, "timeout")
	if !found {
		return 0
	}
	timeout, _ := time.ParseDuration(text) // the API server refuses one that is malformed
	return min(timeout, longestTimeout)
}

func (d ownDeadline) passed() bool { return !time.Time(d).IsZero() && time.Since(time.Time(d)) >= 0 }

// excuse does not hold a broken connection against the upstream if the deadline explains it.
func (d ownDeadline) excuse(v verdict) verdict {
	if (v == verdictLost || v == verdictStale) && d.passed() {
		return verdictOverdue
	}
	return v
}

// doubt leaves it to a probe whether the upstream is healthy if the same client fails there
// again. Otherwise it could keep servers SUSPECT, and so steer the others' requests. Call it
// before the mode's outcome, which notes the failure.
func doubt(m mode, u *upstream.Upstream, v verdict) verdict {
	if (v == verdictLost || v == verdictTimeout) && m.failedLast(u) {
		v.observe = ObserveDoubt
	}
	return v
}
