//go:build slow

package proxy_test

import (
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestAccessLogNamesTheListener wants it in the line of a request that passes
// and in that of one that is refused.
func TestAccessLogNamesTheListener(t *testing.T) {
	t.Parallel()
	r := testdaemon.Start(t, testdaemon.Servers(t, 1), func(cfg *config.Configuration) { cfg.Log.AccessLog = true })
	r.Handle("GET /api/v1/pods", fakeapi.Text(200, "fine"))
	r.Do("GET", "/api/v1/pods", "")
	r.Do("TRACE", "/api/v1/pods", "")
	for _, message := range []string{"request", "request refused"} {
		r.Await("a line "+message, func() bool { return r.Logs.FilterMessage(message).Len() > 0 })
		for _, e := range r.Logs.FilterMessage(message).All() {
			if e.ContextMap()["listener"] != "proxy" {
				t.Errorf("%s: %v, want the listener's name", message, e.ContextMap())
			}
		}
	}
}

func TestAnAttemptAtSmugglingIsLoggedAndCounted(t *testing.T) {
	t.Parallel()
	r := testdaemon.Start(t, testdaemon.Servers(t, 1), func(cfg *config.Configuration) { cfg.Log.AccessLog = true })
	r.Ask(t, "POST /api HTTP/1.1\nHost: localhost\nContent-Length: 0\nTransfer-Encoding: chunked")
	r.AwaitMetric(`kuberelay_denied_total{reason="malformed"}`, "1")
	lines := r.Logs.FilterMessage("request refused").All()
	if len(lines) != 1 || lines[0].ContextMap()["cause"] != "Content-Length together with Transfer-Encoding" {
		t.Errorf("lines %v", lines)
	}
}
