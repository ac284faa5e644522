//go:build slow

package proxy_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestRefusedRequestsAreCountedAndLogged sends what each gate refuses: it is counted by
// its reason and has its own line in the access log.
func TestRefusedRequestsAreCountedAndLogged(t *testing.T) {
	t.Parallel()
	r := testdaemon.Start(t, testdaemon.Servers(t, 1), func(cfg *config.Configuration) {
		cfg.Log.AccessLog = true
		cfg.Listeners[0].Filter.RejectMethods = []string{"^DELETE$"}
	})
	r.Handle("*", fakeapi.Text(200, "fine"))
	for _, tc := range []struct {
		name, method, path, host, origin string
		code                             int
		reason                           string
	}{
		{"a host that is not this machine's name", "GET", "/api/v1/pods", "evil.example", "", 403, "host"},
		{"exec", "POST", "/api/v1/namespaces/x/pods/p/exec", "", "", 403, "path"},
		{"a rejected method", "DELETE", "/api/v1/nodes/n", "", "", 403, "method"},
		{"a page of another site", "GET", "/api/v1/pods", "", "http://evil.example", 403, "cross_site"},
		{"a method for the proxy itself", "TRACE", "/api/v1/pods", "", "", 405, "method"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			series := fmt.Sprintf("kuberelay_denied_total{reason=%q}", tc.reason)
			before, logged := r.Metric(series), r.Logs.FilterMessage("request refused").Len()
			req, err := http.NewRequestWithContext(t.Context(), tc.method, r.URL+tc.path, http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			if tc.host != "" {
				req.Host = tc.host
			}
			if tc.origin != "" {
				req.Header.Set("Origin", tc.origin)
			}
			resp, err := r.Client.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if resp.StatusCode != tc.code {
				t.Errorf("status %d, want %d", resp.StatusCode, tc.code)
			}
			if n := r.Metric(series) - before; n != 1 {
				t.Errorf("counted %d times as %q, want once", n, tc.reason)
			}
			lines := r.Logs.FilterMessage("request refused").All()[logged:]
			if len(lines) != 1 {
				t.Fatalf("%d lines in the access log, want one", len(lines))
			}
			got := lines[0].ContextMap()
			if got["listener"] != "proxy" || got["reason"] != tc.reason || got["path"] != tc.path || got["method"] != tc.method || fmt.Sprint(got["code"]) != fmt.Sprint(tc.code) {
				t.Errorf("access log: %v", got)
			}
			if n := r.Received(tc.method + " " + tc.path); n != 0 {
				t.Error("the API server got the request")
			}
		})
	}
}
