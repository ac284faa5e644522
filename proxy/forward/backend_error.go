package forward

import (
	"net/http"
	"strings"
)

// An API server passes on the errors of its backends: admission webhooks, aggregated APIs, pods and Services.
// Such an error may look like the API server's own, but says nothing about its health. [classifyStatus] tells
// most of them by the request's resource. This file has the other cases.

// mayBeBackendError reports whether a 429 or 5xx may come from a backend, whatever its text and headers say.
func (r *Request) mayBeBackendError(resp *http.Response) bool {
	t := r.Target
	switch {
	case r.Protocol != "":
		// A backend's refusal of an upgrade keeps its Connection: close.
		// Source: k8s.io/apimachinery, pkg/util/proxy/upgradeaware.go.
		return r.isProxied() || r.Cluster.Groups.Aggregated(t.Group, t.Version)
	case r.isGetOrHead():
		return r.mayBeAggregatedDiscovery(resp)
	}
	return !r.isProxied() && isDenial(resp)
}

// classifyBackendError returns the outcome of such a response.
func (r *Request) classifyBackendError(resp *http.Response) outcome {
	switch {
	case r.mayBeRestart(resp):
		return outcomeUnconfirmedRestart
	case resp.StatusCode == http.StatusTooManyRequests:
		return outcomeThrottled
	}
	return outcomeServerError
}

// mayBeRestart reports whether the API server itself sends the same response while it shuts down or starts.
// One that starts has already chosen a flow schema when it finds that it lacks the path.
func (r *Request) mayBeRestart(resp *http.Response) bool {
	if classifyStatus(r.Target, r.MayBeAggregated(), resp) != outcomeShuttingDown {
		return false
	}
	if r.Protocol != "" {
		return true
	}
	return r.isGetOrHead() && stillStarting(peekBody(resp))
}

// mayBeAggregatedDiscovery reports whether an aggregated API may have responded to a request for the discovery or
// OpenAPI document of its group. An API server that shuts down responds before it chooses a flow schema.
func (r *Request) mayBeAggregatedDiscovery(resp *http.Response) bool {
	return !r.Target.IsResource && firstValue(resp.Header, flowSchemaHeader) != "" && r.mayBeAggregatedPath()
}

// mayBeAggregatedPath is like [Request.MayBeAggregated], but also for the discovery and OpenAPI documents of a group.
func (r *Request) mayBeAggregatedPath() bool {
	_, rest, _ := strings.Cut(r.Path, "/apis/")
	group, rest, _ := strings.Cut(rest, "/")
	version, _, _ := strings.Cut(rest, "/")
	return version != "" && !r.Cluster.Groups.Own(group, version)
}

// denials are the words with which the API server reports a denial.
//
// Source: k8s.io/apiserver, pkg/admission/plugin/{webhook/errors,policy/validating}.
var denials = []string{`" denied the request`, "' denied request"}

// isDenial reports whether an error comes from an admission webhook or policy. A webhook chooses the status
// code, the rest of the message, and Retry-After.
func isDenial(resp *http.Response) bool { return containsAny(peekBody(resp), denials) }
