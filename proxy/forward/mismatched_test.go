package forward_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestAResponseToAnotherRequestIsNotPassedOn has one of two API servers respond with the
// Audit-Id of another request, once it has sent back a right one.
func TestAResponseToAnotherRequestIsNotPassedOn(t *testing.T) {
	t.Parallel()
	overBothProtocols(t, "", 2, testMismatchedResponses)
}

func testMismatchedResponses(t *testing.T, r *testdaemon.Relay) {
	const path, secret = "/api/v1/namespaces/x/secrets/s", "another client's secret"
	r.Handle("*", echoAuditID("", "fine"))
	bad := r.Bound()
	r.Servers[bad].Handle("GET "+path, echoAuditID("another", secret))
	r.Servers[bad].Handle("POST "+path, echoAuditID("another", secret))
	name := r.Servers[bad].Addr

	r.Do("GET", "/api/v1/nodes", "")
	if got := r.Do("POST", path, "{}"); got.Code != 502 || strings.Contains(got.Body, secret) ||
		got.Header.Get("Retry-After") != "" {
		t.Errorf("POST: %d %v %q, want 502 without Retry-After", got.Code, got.Header, got.Body)
	}
	r.Do("GET", "/api/v1/nodes", "")
	if got := r.Do("GET", path, ""); got.Code != 200 || got.Body != "fine" {
		t.Errorf("GET: %d %q, want the other server's answer", got.Code, got.Body)
	}
	if n := r.Received("POST " + path); n != 1 {
		t.Errorf("the POST was sent %d times", n)
	}
	if n := r.Metric(`kuberelay_mismatched_answers_total{cluster="test",upstream="` + name + `"}`); n != 2 {
		t.Errorf("%d answers were counted, want 2", n)
	}
	if n := r.Metric(`kuberelay_upstream_requests_total{cluster="test",outcome="mismatched",upstream="` + name + `"}`); n != 2 {
		t.Errorf("%d attempts were counted, want 2", n)
	}
	if !slices.ContainsFunc(r.Daemon.Status().Events, func(e admin.Event) bool {
		return e.Kind == admin.EventMismatch && e.Upstream == name && e.Cluster == "test"
	}) {
		t.Errorf("no event: %+v", r.Daemon.Status().Events)
	}
	if n := r.Logs.FilterMessageSnippet("the response to another").Len(); n != 1 {
		t.Errorf("%d lines in the log, want one: the second came at once", n)
	}
}

// echoAuditID sends the request's Audit-Id back, or another one.
func echoAuditID(id, body string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if w.Header().Set("Audit-Id", id); id == "" {
			w.Header().Set("Audit-Id", q.Header.Get("Audit-Id"))
		}
		fakeapi.Text(200, body).ServeHTTP(w, q)
	})
}
