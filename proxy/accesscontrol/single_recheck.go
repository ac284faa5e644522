package accesscontrol

import (
	"net/http"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

var errFilterRejects = &flight.EndedError{
	Reason: flight.CloseReload, Message: "the listener's filter no longer allows the request",
}

// EndRejected ends the open requests at a single listener's address that its filter rejects. The listener has to
// be the current one, so that [single.Check] refuses the requests that are between two attempts.
func (l *Listener) EndRejected() {
	l.Registry.RefuseIf(flight.Anonymous(l.Owner), errFilterRejects, l.rejectsOpen)
}

// rejectsOpen reports whether the filter ends a request that was admitted before a reload. A write may finish,
// because its client would otherwise not learn whether it took effect.
func (l *Listener) rejectsOpen(r *flight.Request[*Caller]) bool {
	isWrite := r.Kind == "" && r.Method != http.MethodGet
	if l.Shared != nil || isWrite {
		return false
	}
	if l.brokenRule(r.Method, r.Path, r.Host) != "" {
		return true
	}
	api, gateway := l.apiPath(r.Path)
	return l.rejectsBehindGateway(r.Path, api, gateway, r.Kind == "upgrade")
}
