package rbac

import (
	"fmt"
	"net/http"

	"github.com/kuberelay/kuberelay/health"
)

// Constrained reports whether a cluster has constrained impersonation, by its response to GET
// /version. It is on by default from Kubernetes 1.36 on.
func Constrained(code int, body []byte) (bool, error) {
	v := health.ParseVersion(body)
	if code != http.StatusOK || v == (health.Version{}) {
		return false, fmt.Errorf("the API server does not say its version (%d)", code)
	}
	return v.AtLeast(1, 36), nil
}
