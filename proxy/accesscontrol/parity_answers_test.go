package accesscontrol_test

import (
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestParityOwnAnswers holds the shape of what kuberelay says in the API
// server's place, and that Retry-After stands only where nothing was processed.
func TestParityOwnAnswers(t *testing.T) {
	t.Parallel()
	quick := func(cfg *config.Configuration) {
		cfg.Clusters[0].Balancer.Retry.HoldWhenAllDown = 10 * time.Millisecond
	}
	up, down := testdaemon.StartParity(t, quick), testdaemon.StartParity(t, quick)
	up.Handle("POST /api/v1/lost", fakeapi.RST())
	down.Servers[0].Down()
	for _, c := range []struct {
		relay      *testdaemon.Relay
		request    string
		code       int
		reason     metav1.StatusReason
		cause      metav1.CauseType
		retryAfter string
	}{
		{up, "TRACE /api HTTP/1.1\nHost: localhost", 405, metav1.StatusReasonMethodNotAllowed, "Method", ""},
		{up, "GET * HTTP/1.1\nHost: localhost", 400, metav1.StatusReasonBadRequest, "BadRequest", ""},
		{up, "GET /api HTTP/1.1\nHost: localhost\nOrigin: null", 403, metav1.StatusReasonForbidden, "CrossSite", ""},
		{up, "GET " + testdaemon.PortForward + " HTTP/1.1\nHost: localhost\nContent-Length: 1" + testdaemon.WebSocket, 400, metav1.StatusReasonBadRequest, "BadRequest", ""},
		{up, "POST /api/v1/lost HTTP/1.1\nHost: localhost\nContent-Length: 0", 502, metav1.StatusReasonInternalError, "UpstreamLost", ""},
		{down, "GET /api HTTP/1.1\nHost: localhost", 503, metav1.StatusReasonServiceUnavailable, "NoUpstream", "1"},
		{down, "POST /api HTTP/1.1\nHost: localhost\nContent-Length: 0", 503, metav1.StatusReasonServiceUnavailable, "NoUpstream", "1"},
		{down, "GET " + testdaemon.PortForward + " HTTP/1.1\nHost: localhost" + testdaemon.SPDY, 503, metav1.StatusReasonServiceUnavailable, "NoUpstream", "1"},
	} {
		got := c.relay.Ask(t, c.request+"\nAudit-Id: mine")
		status := testdaemon.WantStatus(t, got, c.code, c.reason)
		if status.Details.Causes[0].Type != c.cause || got.Header.Get("Retry-After") != c.retryAfter ||
			(c.retryAfter != "") != (status.Details.RetryAfterSeconds > 0) {
			t.Errorf("%.40q: %v %s, want cause %s and Retry-After %q", c.request, got.Header, got.Body, c.cause, c.retryAfter)
		}
		if id := got.Header.Get("Audit-Id"); id != "mine" {
			t.Errorf("%.40q: Audit-Id %q, want the client's", c.request, id)
		}
		// HEAD has the same head without the body.
		if method, rest, _ := strings.Cut(c.request, " "); method == "GET" && !strings.Contains(c.request, "Content-Length") {
			if head := c.relay.Ask(t, "HEAD "+rest); head.Code != c.code || head.Body != "" || head.Header.Get("Content-Type") != "application/json" {
				t.Errorf("HEAD %.40q: %d %v %q", rest, head.Code, head.Header, head.Body)
			}
		}
	}
}
