package forward

import (
	"time"

	"github.com/kuberelay/kuberelay/proxy/target"
)

// clientDeadline is when the client's own ?timeout= has passed for an attempt; zero if there is
// none. The API server then answers 504 or, if its response has begun, breaks the connection.
type clientDeadline time.Time

// deadlineOf returns the deadline of an attempt that was sent at the given time. The API server
// ignores the parameter for long-running requests, and if it is 0.
//
// Source: k8s.io/apiserver, pkg/endpoints/filters/request_deadline.go and
// pkg/server/filters/timeout.go.
func deadlineOf(x *exchange, sent time.Time) clientDeadline {
	timeout := clientTimeout(x)
	if timeout <= 0 || x.LongRunning {
		return clientDeadline{}
	}
	return clientDeadline(sent.Add(timeout))
}

// usualTimeout is the default of kube-apiserver's --request-timeout, which
// [h1.DefaultHeaderTimeout] allows for.
const usualTimeout = time.Minute

// longestTimeout keeps sums with a client's timeout from overflowing.
const longestTimeout = 24 * time.Hour

// clientTimeout returns the client's ?timeout=; 0 if there is none.
func clientTimeout(x *exchange) time.Duration {
	text, found := target.Query(x.HTTP.URL.RawQuery, "timeout")
	if !found {
		return 0
	}
	timeout, _ := time.ParseDuration(text) // the API server refuses one that is malformed
	return min(timeout, longestTimeout)
}

func (d clientDeadline) passed() bool { return !time.Time(d).IsZero() && time.Since(time.Time(d)) >= 0 }

// ignoreClientTimeout does not hold a broken connection against the upstream if the deadline
// explains the break.
func (d clientDeadline) ignoreClientTimeout(v verdict) verdict {
	if (v == verdictLost || v == verdictStale) && d.passed() {
		return verdictOverdue
	}
	return v
}
