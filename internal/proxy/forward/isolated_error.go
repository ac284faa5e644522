package forward

import (
	"net/http"
	"strings"

	"github.com/kuberelay/kuberelay/internal/proxy/steering"
)

// invalidApply begins the message of the 500 for a server-side apply with an unknown field, or a wrong type.
//
// Source: k8s.io/apimachinery, pkg/util/managedfields/internal/structuredmerge.go.
const invalidApply = "failed to create typed patch object"

// unreachableService begins the message of the aggregator's 503 until it has marked the APIService unavailable.
//
// Source: k8s.io/apimachinery, pkg/util/proxy/transport.go.
const unreachableService = "error trying to reach service"

// hasIsolatedError reports whether the current attempt has got a 5xx that concerns only the request's content, or
// one aggregated API. That is no outage of the cluster.
func (x *exchange) hasIsolatedError() bool {
	resp := x.attempt.resp
	if resp.StatusCode < http.StatusInternalServerError || !x.comparable() {
		return false
	}
	e := x.attempt.readServerError()
	unreachable := strings.Contains(x.Path, "/apis/") && strings.HasPrefix(e.Message, unreachableService)
	return unreachable || x.failsEverywhere(e)
}

// failsEverywhere reports whether the current attempt's error is that of an invalid apply, or of an unavailable
// APIService, whose condition all servers share.
func (x *exchange) failsEverywhere(e steering.ServerError) bool {
	if x.HTTP.Method == http.MethodPatch && strings.HasPrefix(e.Message, invalidApply) {
		return true
	}
	return strings.Contains(x.Path, "/apis/") && fromAggregator(x.attempt.resp)
}
