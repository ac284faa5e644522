package forward

import (
	"net/http"
	"strings"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

// invalidApply begins the message of the 500 for a server-side apply with an unknown field, or a wrong type.
//
// Source: k8s.io/apimachinery, pkg/util/managedfields/internal/structuredmerge.go.
const invalidApply = "failed to create typed patch object"

// hasIsolatedError reports whether the current attempt has got a 5xx that says nothing about the API servers:
// that of an invalid apply, or of an unavailable APIService, whose condition all servers share.
func (x *exchange) hasIsolatedError() bool {
	resp := x.at.resp
	if resp.StatusCode < http.StatusInternalServerError || !x.comparable() {
		return false
	}
	cancel := x.at.cancel
	defer timeouts.After(peekTime, func() { cancel(flight.ErrAbandoned) }).Stop()
	if resp.StatusCode == http.StatusInternalServerError && x.HTTP.Method == http.MethodPatch {
		return strings.HasPrefix(newServerError(resp.StatusCode, peekBody(resp)).Message, invalidApply)
	}
	return strings.Contains(x.Path, "/apis/") && fromAggregator(resp)
}
