package resume

import (
	"strconv"
	"time"
)

// minServerTimeout is the shortest timeout that an API server chooses for a watch whose client sets none.
//
// Source: kube-apiserver --min-request-timeout.
const minServerTimeout = 30 * time.Minute

// reachedServerTimeout reports whether a clean end of the current response is the API server's own timeout. That
// began when the request arrived, a little before the response.
func (r *reader) reachedServerTimeout() bool {
	seconds, _ := strconv.Atoi(r.client.HTTP.URL.Query().Get("timeoutSeconds"))
	return r.client.Target.Verb == "watch" && seconds <= 0 && time.Since(r.since) >= minServerTimeout-time.Minute
}
