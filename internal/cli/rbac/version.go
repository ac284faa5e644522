package rbac

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// Constrained reports whether a cluster has constrained impersonation, by its answer to GET
// /version. It is on by default from Kubernetes 1.36 on.
func Constrained(code int, answer []byte) (bool, error) {
	var version struct {
		Major string `json:"major"`
		Minor string `json:"minor"`
	}
	if err := json.Unmarshal(answer, &version); code != http.StatusOK || err != nil {
		return false, fmt.Errorf("the API server does not say its version (%d)", code)
	}
	minor, err := strconv.Atoi(strings.TrimRight(version.Minor, "+"))
	if err != nil {
		return false, fmt.Errorf("the API server's version is %q.%q", version.Major, version.Minor)
	}
	return version.Major == "1" && minor >= 36, nil
}
