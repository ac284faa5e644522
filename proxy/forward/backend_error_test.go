package forward

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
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
		"an upgrade at a pod that shuts down":  {pod + "/proxy/a", true, false, 429, shutdown, outcomeUnconfirmedRestart, false},
		"an upgrade at an API that shuts down": {discovery + "/a/b/c", true, false, 429, shutdown, outcomeUnconfirmedRestart, false},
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

func TestARequestForABackendIsRetriedWhileItsAPIServerRestarts(t *testing.T) {
	const (
		service  = "GET /api/v1/namespaces/a/services/s/proxy/socket"
		group    = "GET /apis/subresources.kubevirt.io/v1"
		console  = group + "/namespaces/a/virtualmachineinstances/v/console"
		shutdown = "The apiserver is shutting down, please try again later."
		startup  = "the request has been made before all known HTTP paths have been installed, please try again"
	)
	for name, c := range map[string]struct {
		request string
		closes  bool
		code    int
		body    string
		want    retryAction
	}{
		"a Service's WebSocket at a shutdown": {service, true, 429, shutdown, actionRetryOrHold},
		"a console at a shutdown":             {console, true, 429, shutdown, actionRetryOrHold},
		"discovery at a startup":              {group, false, 503, startup, actionRetryOrHold},

		"a Service throttles":        {service, true, 429, "busy", actionStop},
		"the connection stays open":  {console, false, 429, shutdown, actionStop},
		"the group's API shuts down": {group, true, 503, shutdown, actionStop},
	} {
		x := &exchange{Request: classifiedRequest(c.request)}
		x.Cluster.Groups.Learn("subresources.kubevirt.io", "v1")
		resp := &http.Response{
			StatusCode: c.code, Close: c.closes, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(c.body)),
		}
		upgrade := c.request != group
		if upgrade {
			x.UpgradeTo("websocket")
		} else {
			resp.Header.Set(flowSchemaHeader, "1")
		}
		o := x.classifyResponse(resp)
		in := retryInput{outcome: o, responded: true, upgrade: upgrade, pinned: true, rewindable: true}
		if got, reason, _ := decideRetry(in, retryHistory{}); got != c.want {
			t.Errorf("%s: action %d (%s), want %d", name, got, reason, c.want)
		}
		if o.observe == health.ShuttingDown {
			t.Errorf("%s: the server is marked as shutting down without a probe", name)
		}
	}
}
