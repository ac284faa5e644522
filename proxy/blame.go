package proxy

import (
	"time"

	"github.com/kuberelay/kuberelay/proxy/target"
)

// overdue reports whether the attempt has taken as long as the client's own ?timeout=
// allows. The API server then answers 504 or, if its response has begun, breaks the
// connection. It ignores the parameter for long-running requests, and if it is 0.
//
// Source: k8s.io/apiserver, pkg/endpoints/filters/request_deadline.go and
// pkg/server/filters/timeout.go.
func overdue(x *exchange) bool {
	text, _ := target.Query(x.r.URL.RawQuery, "timeout")
	timeout, err := time.ParseDuration(text)
	return err == nil && timeout > 0 && !x.longRunning && time.Since(x.at.sent) >= timeout
}

// excuse does not hold a broken connection against the upstream if the client's own
// timeout explains it.
func excuse(x *exchange, v verdict) verdict {
	if (v == verdictLost || v == verdictStale) && overdue(x) {
		return verdictOverdue
	}
	return v
}

// doubt leaves it to a probe whether the upstream is healthy if the same client fails there
// again. Otherwise it could keep servers SUSPECT, and so steer the others' requests.
func doubt(x *exchange, v verdict) verdict {
	if (v == verdictLost || v == verdictTimeout) && x.mode.failedLast(x.at.Value()) {
		v.observe = ObserveDoubt
	}
	return v
}
