package accesscontrol

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/policy"
)

// commandOf returns an annotation with the command line of an exec as a JSON array. Its value is
// empty for other requests.
func commandOf(r *policy.Request, sent *http.Request) audit.Annotation {
	a := audit.Annotation{Key: annotationCommand}
	if podTunnel(r) == "exec" {
		a.Value = compactJSON(append([]string{}, sent.URL.Query()["command"]...))
	}
	return a
}

// compactJSON encodes plain data, and leaves characters such as > as they were typed.
func compactJSON(v any) string {
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // plain data always encodes
	return strings.TrimSpace(text.String())
}
