package forward

import (
	"time"

	"github.com/kuberelay/kuberelay/proxy/target"
)

// clientDeadline is the time at which the client's ?timeout= expires for an attempt. It is zero if
// the client set no timeout. At that time the API server responds 504 or, if its response has begun,
// breaks the connection.
type clientDeadline time.Time

// deadlineOf returns the deadline of an attempt that was sent at the given time. The API server
// ignores the parameter for long-running requests, and if it is 0.
//
// Source: k8s.io/apiserver, pkg/endpoints/filters/request_deadline.go and
// pkg/server/filters/timeout.go.
func (r *Request) deadlineOf(sent time.Time) clientDeadline {
	timeout := r.clientTimeout()
	if timeout <= 0 || r.LongRunning {
		return clientDeadline{}
	}
	return clientDeadline(sent.Add(timeout))
}

// defaultServerTimeout is the default of kube-apiserver's --request-timeout. [httpclient.DefaultHeaderTimeout] is
// long enough for a request that takes this time.
const defaultServerTimeout = time.Minute

// maxClientTimeout caps a client's timeout, so that adding to it cannot overflow.
const maxClientTimeout = 24 * time.Hour

// clientTimeout returns the client's ?timeout=, or 0 if there is none.
func (r *Request) clientTimeout() time.Duration {
	text, found := target.Query(r.HTTP.URL.RawQuery, "timeout")
	if !found {
		return 0
	}
	timeout, _ := time.ParseDuration(text) // the API server refuses a malformed timeout
	return min(timeout, maxClientTimeout)
}

func (d clientDeadline) passed() bool { return !time.Time(d).IsZero() && time.Since(time.Time(d)) >= 0 }

// ignoreClientTimeout reclassifies a connection that broke after the client's deadline, so that it
// does not count against the upstream.
func (d clientDeadline) ignoreClientTimeout(o outcome) outcome {
	if (o == outcomeReset || o == outcomeStaleConn) && d.passed() {
		return outcomeClientTimeout
	}
	return o
}
