package forward

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestAnErrorFromBehindTheAPIServerIsNotHeldAgainstIt(t *testing.T) {
	const (
		create    = "POST /api/v1/namespaces/a/pods"
		pod       = "GET /api/v1/namespaces/a/pods/p"
		discovery = "GET /apis/metrics.k8s.io/v1beta1"
		shutdown  = "apiserver is shutting down"
		denial    = `{"message":"admission webhook \"a.example\" denied the request: `
	)
	for name, c := range map[string]struct {
		request  string
		upgrade  bool // the response then has Connection: close
		admitted bool // by API Priority and Fairness
		code     int
		body     string
		want     outcome
		pauses   bool
	}{
		"the server is unavailable":    {create, false, true, 503, "busy", outcomeUnavailable, true},
		"the server shuts down":        {create, false, false, 503, shutdown, outcomeShuttingDown, true},
		"a webhook is unavailable":     {create, false, true, 503, denial + "busy", outcomeServerError, false},
		"a webhook throttles":          {create, false, true, 429, denial + "busy", outcomeThrottled, false},
		"a webhook reports a shutdown": {create, false, true, 503, denial + shutdown, outcomeServerError, false},

		"discovery at a server that shuts down": {discovery, false, false, 503, shutdown, outcomeShuttingDown, true},
		"discovery at a server that throttles":  {discovery, false, true, 429, "busy", outcomeThrottled, true},
		"discovery of a built-in group":         {"GET /apis/apps/v1", false, true, 503, "busy", outcomeServerError, true},
		"discovery of an API that shuts down":   {discovery, false, true, 503, shutdown, outcomeServerError, false},
		"OpenAPI of an API that shuts down": {
			"GET /openapi/v3/apis/metrics.k8s.io/v1beta1", false, true, 503, shutdown, outcomeServerError, false,
		},

		"an exec at a server that shuts down":  {pod + "/exec", true, false, 429, shutdown, outcomeShuttingDown, false},
		"an upgrade at a pod that shuts down":  {pod + "/proxy/a", true, false, 429, shutdown, outcomeThrottled, false},
		"an upgrade at an API that shuts down": {discovery + "/a/b/c", true, false, 429, shutdown, outcomeThrottled, false},
	} {
		x := &exchange{Request: classifiedRequest(c.request)}
		x.Cluster.Groups.Learn("metrics.k8s.io", "v1beta1")
		x.Cluster.Pool = poolOf(&upstream.Upstream{ID: "a"})
		x.attempt.Attempt, _ = x.Cluster.Pool.Pick(balancer.Request{})
		if c.upgrade {
			x.UpgradeTo("websocket")
		}
		resp := &http.Response{
			StatusCode: c.code, Close: c.upgrade, Header: http.Header{"Retry-After": {"60"}},
			Body: io.NopCloser(strings.NewReader(c.body)),
		}
		if c.admitted {
			resp.Header.Set(flowSchemaHeader, "1")
		}
		if got := x.classifyResponse(resp); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
		if got := x.Cluster.Pool.PausedFor("a", nil); got != c.pauses {
			t.Errorf("%s: the server is paused: %t", name, got)
		}
	}
}
