package health

import "net/http"

// FlowControl is how API Priority and Fairness has classified a request. An API server names that in each response
// but a 401.
type FlowControl struct {
	// Named is true if the response has the header for the priority level. A starting server leaves it empty.
	Named bool
	// PriorityLevel and FlowSchema are the UIDs of those objects, or empty. They are safe to log.
	PriorityLevel, FlowSchema string
}

func flowControlOf(h http.Header) FlowControl {
	level := h["X-Kubernetes-Pf-Prioritylevel-Uid"]
	if len(level) == 0 || level[0] != "" && !validName([]byte(level[0])) {
		return FlowControl{}
	}
	f := FlowControl{Named: true, PriorityLevel: level[0]}
	if schema := h.Get("X-Kubernetes-Pf-Flowschema-Uid"); validName([]byte(schema)) {
		f.FlowSchema = schema
	}
	return f
}
