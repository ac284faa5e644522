package forward

import (
	"net/http"
	"strings"

	"github.com/kuberelay/kuberelay/proxy/steering"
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
	if x.isInvalidApply(e) {
		return true
	}
	// For the API server's own groups, these errors are those of a gateway that is built on the same library.
	return x.mayBeAggregatedPath() && (strings.HasPrefix(e.Message, unreachableService) || fromAggregator(resp))
}

// failsEverywhere reports whether the current attempt's error is that of an invalid apply, or of an unavailable
// APIService, whose condition all servers share.
func (x *exchange) failsEverywhere(e steering.ServerError) bool {
	return x.isInvalidApply(e) || strings.Contains(x.Path, "/apis/") && fromAggregator(x.attempt.resp)
}

func (x *exchange) isInvalidApply(e steering.ServerError) bool {
	return x.HTTP.Method == http.MethodPatch && strings.HasPrefix(e.Message, invalidApply)
}
